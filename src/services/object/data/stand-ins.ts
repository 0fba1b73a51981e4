import { Classes } from "../../../encoding/values/classes.ts";

/** Has an empty class for every name, so that instances are decoded, shown and encoded without the user's code. */
class StandIns extends Classes {
  readonly #prototypes = new Map<string, object>();
  readonly #names = new Map<object, string>();

  override nameOf(prototype: object): string | undefined {
    return this.#names.get(prototype);
  }

  override prototypeOf(name: string): object {
    const prototype = this.#prototypes.get(name) ?? Object.defineProperty(class {}, "name", { value: name }).prototype;
    this.#prototypes.set(name, prototype);
    this.#names.set(prototype, name);
    return prototype;
  }
}

export const STAND_INS: Classes = new StandIns();
