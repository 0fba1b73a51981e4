import { Misuse } from "../../../encoding/values/refusal.ts";
import type { Description } from "../classes/description.ts";

/** `await` and `JSON.stringify` read these from any object. */
const ALWAYS_READ = ["then", "toJSON"];

/** Refuses the assignment of a name that nothing before it in the prototype chain has. */
const NO_ASSIGNMENTS = new Proxy(
  {},
  {
    set: (target, key, value, handle) =>
      typeof key === "symbol" ? Reflect.set(target, key, value, handle) : refuseAssignment(key),
  },
);

/**
 * A prototype for the handles of a class. Without it a field would read as undefined, and a write to it would be lost. Other
 * names do read as undefined, since libraries probe objects for names of their own.
 */
export function withoutFields({ fields, constructed, methods }: Description): object {
  const prototype = Object.create(NO_ASSIGNMENTS);
  const getters = [...fields.members].filter(([, kind]) => kind === "getter").map(([name]) => name);
  for (const name of new Set([...fields.names, ...constructed.names, ...getters])) {
    if (methods.includes(name) || ALWAYS_READ.includes(name) || name in Object.prototype) continue;
    Object.defineProperty(prototype, name, { get: () => refuseRead(name), set: () => refuseAssignment(name) });
  }
  return prototype;
}

function refuseRead(name: string): never {
  throw new Misuse(`${name}: a handle has only the object's methods; call a method that returns the value`);
}

function refuseAssignment(name: string): never {
  throw new Misuse(`${name}: a handle has only the object's methods; call a method that assigns the value`);
}
