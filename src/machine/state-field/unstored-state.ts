import { isObject } from "../../base/is-object.ts";
import { BUILT_IN_VERSION } from "../offers.ts";

/** Describes a field `state` that looks as if flotilla stored it, but is in no snapshot. Undefined if there is none. */
export function describeUnstoredState(machine: object): string | undefined {
  if (!isObject(Object.getOwnPropertyDescriptor(machine, "state")?.value)) return undefined;
  const lost = "so it would have its initial value after each restart";
  const ifCache = "If it is only a cache, give it another name";
  if ("durable" in machine && machine.durable === true) {
    return (
      `the field \`state\` of a durable state machine is not stored, ${lost}. Use the third argument of apply, as in ` +
      `\`apply(command, context, state) { state.put("total", 1); }\`, or remove \`durable\`. ${ifCache}`
    );
  }
  if (!(BUILT_IN_VERSION in machine) || hasOverride(machine, "snapshot")) return undefined;
  return (
    `the field \`state\` is not in the snapshot that the state machine inherits from the map, ${lost}. Keep the data ` +
    `under keys of the map, or override snapshot() and restore(). ${ifCache}`
  );
}

function hasOverride(machine: object, method: string): boolean {
  let owners = 0;
  for (let owner: object | null = machine; owner !== null; owner = Object.getPrototypeOf(owner)) {
    if (Object.hasOwn(owner, method)) owners++;
  }
  return owners > 1;
}
