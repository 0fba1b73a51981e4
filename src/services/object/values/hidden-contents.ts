import { types } from "node:util";
import { RaftError } from "../../../base/errors.ts";
import { processWarning } from "../../../base/process-warning.ts";
import { Refusal } from "./refusal.ts";

const BUILT_INS = [types.isMap, types.isSet, types.isDate, types.isBoxedPrimitive, types.isAnyArrayBuffer];

/** The prototypes of the classes that have had their warning. */
const warned = new WeakSet<object>();

/**
 * Checks that the fields of a listed class's instance are all of its contents. If it has fields, the rest may be a cache,
 * so that gets only a warning. It goes to the process, since values are also copied where there is no logger.
 * @throws Refusal if the instance would be left empty.
 */
export function checkContents(value: object, name: string, fields: object): void {
  const key = Reflect.ownKeys(value).find((own) => typeof own === "symbol" || !Object.hasOwn(fields, own));
  if (key === undefined && !BUILT_INS.some((is) => is(value))) return;
  const part = key === undefined ? "the contents of a built-in class" : `the hidden property ${String(key)}`;
  const advice = `list ${name} in \`static classes\` as { class, encode, decode }`;
  if (Object.keys(fields).length === 0) throw new Refusal(value, `an instance of ${name} with ${part}`, advice);
  if (warned.has(Object.getPrototypeOf(value))) return;
  warned.add(Object.getPrototypeOf(value));
  processWarning(new RaftError("ERR_MACHINE_MODULE", `an instance of ${name} is copied without ${part}: ${advice}`));
}
