import { headlineOf } from "../../base/thrown.ts";
import type { Method } from "../classes/class-definition.ts";
import type { Declarer } from "../state/declared.ts";
import { forkFields } from "../state/fork.ts";
import type { State } from "../state/state.ts";
import { type Classes, PROBED } from "../values/classes.ts";

/** Runs the user's `migrate`, and logs each warning once for its class. */
export interface Migrator {
  migrate(migrate: Method, args: readonly [from: number, old: object]): unknown;
  warn(problem: string): void;
}

/** The source of a `migrate` that cannot see its second argument. It is spared the cost of the copy. */
const WITHOUT_OLD = /^migrate\(\w*\)(?!.*\barguments\b)/s;

/** A field that `migrate` searches by identity. */
const SEARCHED = /(?<=this\.)\w+(?=[\w.]*\.(indexOf|lastIndexOf|includes)\()/g;

const RETURNED = "migrate() returns a value, which is ignored: assign the new fields to `this`";
const ABSENT = "an object that was idle since before that field was added lacks it";

/** The fields that the `migrate` of a class, or of a base class, reads from `old` by name. It misses computed names. */
export function fieldsReadFromOld(owner: object | null): string[] {
  if (owner === null) return [];
  const source = String(Object.getOwnPropertyDescriptor(owner, "migrate")?.value);
  const [, pattern = "", old] = /^[^(]*\([^,)]*,\s*(?:\{([^}]*)|(\w+))/.exec(source) ?? [];
  const use = new RegExp(
    `(?<![\\w.])${old}(?:\\??\\.|\\[["'])([\\p{IDC}$]+)|\\{([^{}]*)\\}\\s*=\\s*${old}(?![\\w.])`,
    "gu",
  );
  const lists = [pattern, ...Array.from(source.matchAll(use), ([, name, names]) => name ?? names)];
  const own = lists.join().match(/(?<=(^|,)\s*)[\p{IDC}$]+/gu) ?? [];
  return [...own, ...fieldsReadFromOld(Object.getPrototypeOf(owner))];
}

/** Within a transaction: captures `old`, before the fields change. @returns a function that runs `migrate`. */
export function prepareMigrate(state: State, classes: Classes, dropped: string[], known: Declarer[], host: Migrator) {
  const { instance, version: from = 0 } = state;
  const migrate: Method = Reflect.get(instance, "migrate");
  const needsOld = !WITHOUT_OLD.test(String(migrate));
  const searched = String(migrate).match(SEARCHED) ?? [];
  const { old, merge } = needsOld ? forkFields(instance, dropped, searched, classes) : { old: {}, merge() {} };
  const get = (target: object, key: string | symbol, receiver: unknown) => {
    if (typeof key === "string" && !(key in target || PROBED.has(key) || known.some(([field]) => field === key)))
      host.warn(`migrate() reads old.${key}, and ${ABSENT}: check \`${JSON.stringify(key)} in old\` first`);
    return Reflect.get(target, key, receiver);
  };
  // Only its prototype is a proxy, so `old` can still be cloned and stored.
  Object.setPrototypeOf(old, new Proxy(Object.prototype, { get }));
  return () => {
    try {
      const result = host.migrate(migrate, [from, old]);
      if (result !== undefined && result !== instance) host.warn(RETURNED);
      Reflect.setPrototypeOf(old, Object.prototype);
      merge(host.warn);
    } catch (cause) {
      const message = `migrate() from version ${from} failed, and nothing was changed: ${headlineOf(cause)}`;
      throw new Error(message, { cause });
    }
  };
}
