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

const RETURNED = "migrate() returns a value, which is ignored: assign the new fields to `this`";
const CONFLICT = "migrate() changes a value through both `this` and `old`, where it is a copy: change only `this`";
const ABSENT = "an object that was idle since before that field was added lacks it";

/** Within a transaction: captures `old`, before the fields change. @returns a function that runs `migrate`. */
export function prepareMigrate(state: State, classes: Classes, dropped: string[], known: Declarer[], host: Migrator) {
  const { instance, version: from = 0 } = state;
  const migrate: Method = Reflect.get(instance, "migrate");
  const needsOld = !WITHOUT_OLD.test(String(migrate));
  const { old, merge } = needsOld ? forkFields(instance, dropped, classes) : { old: {}, merge: () => true };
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
    } catch (cause) {
      const message = `migrate() from version ${from} failed, and nothing was changed: ${headlineOf(cause)}`;
      throw new Error(message, { cause });
    }
    Reflect.setPrototypeOf(old, Object.prototype);
    if (!merge()) host.warn(CONFLICT);
  };
}
