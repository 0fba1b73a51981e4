// Each object of a state carries a mark of the encoding pass that last saw it, which reveals when it is held twice.
// The stamp is a private field, so no other code can observe it. A WeakMap would do the same, but V8's gets very slow
// beyond two million keys.
//
// However, V8 lists the properties of an object ten times as slowly once it has a private field, and the objects of a
// block are listed after every call; see blocks.ts. So a bounded number of those have their stamps in a WeakMap instead.

/** The mark of one pass over one state. */
export interface Stamp {
  readonly owner: Stamps;
  /** Only in the stamp of a block: how many extensible objects it has been set aside for. */
  readonly tally?: Tally | undefined;
}

export interface Tally {
  count: number;
}

class Existing {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: it makes a subclass add its fields to this object.
    return target;
  }
}

/** The stamps of objects that cannot be extended, and of objects in blocks. A private field takes precedence. */
const aside = new WeakMap<object, Stamp>();

export const MAX_TALLIED = 250_000;

/** The sum of the tallies whose stamps may still exist. At most that many extensible objects are in `aside`. */
let tallied = 0;
const collected = new FinalizationRegistry<Tally>(({ count }) => {
  tallied -= count;
});

/** Counts one more object for a stamp. @returns false, and does nothing, if that object needs a private field. */
function reserve(stamp: Stamp): boolean {
  const { tally } = stamp;
  if (tally === undefined || tallied >= MAX_TALLIED) return false;
  if (tally.count === 0) collected.register(stamp, tally);
  tally.count++;
  tallied++;
  return true;
}

class Stamped extends Existing {
  #stamp: Stamp;

  constructor(target: object, stamp: Stamp) {
    super(target);
    this.#stamp = stamp;
  }

  static stampOf(target: object): Stamp | undefined {
    return #stamp in target ? target.#stamp : aside.get(target);
  }

  /** Stamps an object. @returns the stamp that it had. */
  static restamp(target: object, stamp: Stamp): Stamp | undefined {
    if (#stamp in target) {
      const before = target.#stamp;
      target.#stamp = stamp;
      return before;
    }
    const before = aside.get(target);
    if (!Object.isExtensible(target) || reserve(stamp)) {
      aside.set(target, stamp);
    } else {
      new Stamped(target, stamp);
      if (before !== undefined) aside.delete(target);
    }
    return before;
  }
}

/** The stamps that one state sets. */
export class Stamps {
  /**
   * Whether a call to another object has held one of this state's mutable objects, and so may have changed it. The
   * state must then be rebuilt before it is used again.
   */
  hasLent = false;
  /** Any number of states may hold an immutable object, so each keeps its own stamp for it. */
  #immutable: WeakMap<object, Stamp> | undefined;
  /** The mutable objects that another state has stamped before, with those stamps. */
  #borrowed: [value: object, stamp: Stamp][] | undefined;

  /** Stamps an object. @returns the stamp that this state had given it. */
  set(value: object, stamp: Stamp, isImmutable: boolean): Stamp | undefined {
    if (isImmutable) {
      this.#immutable ??= new WeakMap();
      const before = this.#immutable.get(value);
      this.#immutable.set(value, stamp);
      return before;
    }
    const before = Stamped.restamp(value, stamp);
    if (before === undefined || before.owner === this) return before;
    this.#borrowed ??= [];
    this.#borrowed.push([value, before]);
    return undefined;
  }

  /** Notifies the other states that have stamped any of these objects that this state has held them. */
  notifyLenders(values: Iterable<object>): void {
    for (const value of values) {
      const owner = Stamped.stampOf(value)?.owner;
      if (owner !== undefined && owner !== this) owner.hasLent = true;
    }
  }

  /**
   * Restores the stamps of objects that belong to other states.
   * @returns whether there were any. This state must then replace them with copies.
   */
  returnBorrowed(): boolean {
    const borrowed = this.#borrowed;
    if (borrowed === undefined) return false;
    this.#borrowed = undefined;
    for (const [value, stamp] of borrowed) Stamped.restamp(value, stamp);
    return true;
  }
}
