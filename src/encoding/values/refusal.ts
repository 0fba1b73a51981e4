import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { pathStep } from "../../base/plain-data.ts";

/** A method broke the rules for methods of a replicated object. Unlike other errors, this is a bug in the class. */
export class Misuse extends TypeError {
  override readonly name = "TypeError";
}

/** The property in which a result of `objectOf` holds its object's name. */
export const STUB_NAME = Symbol("object");

/** Thrown for a value that cannot be encoded. The encoder tracks no paths: `locate` finds the value afterwards. */
export class Refusal {
  readonly #value: unknown;
  readonly #what: string;
  readonly #advice: string;
  readonly #cause: unknown;

  /** @param what describes the value, such as "a function". */
  constructor(value: unknown, what: string, advice = "", cause?: unknown) {
    this.#value = value;
    this.#what = what;
    this.#advice = advice;
    this.#cause = cause;
  }

  /** The error for the caller, with the path of the value within `root`, which is called `name` and is stored as `whole`. */
  locate(root: unknown, name: string, whole = "a replicated object"): Misuse {
    const path = `${name}${pathTo(this.#value, root)}`.replace(/^\./, "");
    const advice = this.#advice && `: ${this.#advice}`;
    const options = this.#cause === undefined ? undefined : { cause: this.#cause };
    return new Misuse(`${path}: ${this.#what} cannot be a part of ${whole}${advice}`, options);
  }
}

/** The shortest path from `root` to `target`, such as `.lines[3]`; empty if there is none. */
export function pathTo(target: unknown, root: unknown): string {
  if (!isObject(root) || root === target) return "";
  const paths = new Map<object, string>([[root, ""]]);
  // The loop also visits the objects that it adds.
  for (const [holder, path] of paths) {
    for (const [key, value] of childrenOf(holder)) {
      if (value === target) return path + pathStep(key);
      if (isObject(value) && !paths.has(value)) paths.set(value, path + pathStep(key));
    }
  }
  return "";
}

function* childrenOf(holder: object): Generator<readonly [key: unknown, value: unknown]> {
  if (types.isProxy(holder) || ArrayBuffer.isView(holder)) return;
  if (types.isMap(holder)) {
    for (const [key, value] of Map.prototype.entries.call(holder)) yield* [[key, value] as const, [key, key] as const];
  } else if (types.isSet(holder)) {
    yield* [...Set.prototype.values.call(holder)].entries();
  } else {
    for (const key of Object.keys(holder)) {
      const isIndex = Array.isArray(holder) && /^\d+$/.test(key);
      yield [isIndex ? Number(key) : key, Object.getOwnPropertyDescriptor(holder, key)?.value];
    }
  }
}
