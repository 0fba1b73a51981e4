import type { Encoding } from "./rows.ts";

// Each object of a state carries the encoding in which it was last seen, which reveals when a second row holds it too.
// The stamp is a private field, so no other code can observe it. A WeakMap would do the same, but V8's gets very slow
// beyond two million keys.

/** An encoding, with the state and the pass of capture.ts that produced it. */
export interface Stamp extends Encoding {
  readonly owner: object;
  readonly pass: number;
}

class Existing {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: it makes a subclass add its fields to this object.
    return target;
  }
}

/** Stamps of objects that cannot be extended. */
const aside = new WeakMap<object, Stamp>();

class Stamped extends Existing {
  #stamp: Stamp;

  constructor(target: object, stamp: Stamp) {
    super(target);
    this.#stamp = stamp;
  }

  /** Stamps an object. @returns the stamp that it had. */
  static restamp(target: object, stamp: Stamp): Stamp | undefined {
    if (#stamp in target) {
      const before = target.#stamp;
      target.#stamp = stamp;
      return before;
    }
    if (Object.isExtensible(target)) {
      new Stamped(target, stamp);
      return undefined;
    }
    const before = aside.get(target);
    aside.set(target, stamp);
    return before;
  }
}

export const { restamp } = Stamped;
