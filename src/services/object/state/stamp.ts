// Each object of a state carries a mark of the encoding pass that last saw it, which reveals when it is held twice.
// The stamp is a private field, so no other code can observe it. A WeakMap would do the same, but V8's gets very slow
// beyond two million keys.

/** The mark of one pass over one state. */
export interface Stamp {
  readonly owner: Stamps;
}

class Existing {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: it makes a subclass add its fields to this object.
    return target;
  }
}

/** The stamps of objects that cannot be extended. A private field takes precedence. */
const aside = new WeakMap<object, Stamp>();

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
    if (Object.isExtensible(target)) new Stamped(target, stamp);
    else aside.set(target, stamp);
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
