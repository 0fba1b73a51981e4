import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { pathStep } from "../../base/plain-data.ts";
import { runToEnd } from "../../base/run-to-end.ts";

/** A method broke the rules for methods of a replicated object. Unlike other errors, this is a bug in the class. */
export class Misuse extends TypeError {
  override readonly name = "TypeError";
}

/** The property in which a result of `objectOf` holds its object's name. */
export const STUB_NAME = Symbol("object");

/** The search for a path pauses after this many values. */
const STEP_VALUES = 4_096;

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

  /** The value that was refused. */
  get value(): unknown {
    return this.#value;
  }

  /** The error for the caller, with the path of the value within `root`, which is called `name` and is stored as `whole`. */
  locate(root: unknown, name: string, whole?: string): Misuse {
    return this.at(`${name}${pathTo(this.#value, root)}`.replace(/^\./, ""), whole);
  }

  /** The same for a path that is known. */
  at(path: string, whole = "a replicated object"): Misuse {
    const advice = this.#advice && `: ${this.#advice}`;
    const options = this.#cause === undefined ? undefined : { cause: this.#cause };
    return new Misuse(`${path}: ${this.#what} cannot be a part of ${whole}${advice}`, options);
  }
}

/** The shortest path from `root` to `target`, such as `.lines[3]`; empty if there is none. */
export function pathTo(target: unknown, root: unknown): string {
  return runToEnd(searchPath(target, root, undefined));
}

/** Like {@link pathTo}, for a large root. @param pause is yielded between the steps. */
export function* searchPath<Pause>(target: unknown, root: unknown, pause: Pause): Generator<Pause, string> {
  if (!isObject(root) || root === target) return "";
  const places = new Map<object, Place | undefined>([[root, undefined]]);
  let values = 0;
  // The loop also visits the objects that it adds.
  for (const [holder, outer] of places) {
    for (const [key, value] of childrenOf(holder)) {
      if (value === target) return pathOf({ outer, key });
      if (isObject(value) && !places.has(value)) places.set(value, { outer, key });
      if (++values % STEP_VALUES === 0) yield pause;
    }
  }
  return "";
}

/** A key of the object at the place `outer`, or of the root. */
interface Place {
  readonly outer: Place | undefined;
  readonly key: unknown;
}

function pathOf(place: Place): string {
  let path = "";
  for (let at: Place | undefined = place; at !== undefined; at = at.outer) path = pathStep(at.key) + path;
  return path;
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
