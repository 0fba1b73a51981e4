import { deserialize, serializeSized } from "../../../encoding/values/copy.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { MAX_OBJECT_LENGTH, MAX_RESULT_BYTES, MAX_TIMER_BYTES, quote } from "../common/limits.ts";
import { nameOf, SINGLETON } from "../common/object-names.ts";
import { mapReferences } from "../values/references.ts";
import type { Line, ObjectLine, Sharing } from "./lines.ts";
import { STAND_INS } from "./stand-ins.ts";

/**
 * Refuses a checked line with more data than a call could have stored. Every version has had the same limits.
 * @param length that of the line's text, which spares short lines the measuring.
 * @throws Error, which says what is too large.
 */
export function checkSize(line: Line, length: number): void {
  if (length <= MAX_TIMER_BYTES) return;
  if (line.type === "object" && line.class !== SINGLETON && length > MAX_OBJECT_LENGTH) checkObject(line);
  if (line.type === "timer") checkArguments(decoded(line.arguments, line) as unknown[]);
  if (line.type !== "task") return;
  checkCopy("input", decoded(line.input, line));
  for (const name of ["onSuccess", "onFailure"] as const) {
    const callback = line[name];
    if (callback !== undefined) checkCopy(`${name}.arguments`, decoded(callback.arguments, callback));
  }
}

/** Counts only what every division into rows has. An export renumbers references, so they count as the shortest one. */
function checkObject({ class: className, id, fields, shared = [] }: ObjectLine): void {
  const { length } = JSON.stringify(mapReferences([Object.values(fields), shared], () => ({ $: "ref", of: 0 })));
  if (length <= MAX_OBJECT_LENGTH) return;
  const size = `${length} characters or more, and the limit is ${MAX_OBJECT_LENGTH}`;
  throw new Error(`the object ${quote(nameOf(className, id))} has ${size}: divide its data among several objects`);
}

/** A callback gets its task's result or error before its own arguments. Earlier formats do not tell it from other timers. */
function checkArguments(values: readonly unknown[]): void {
  const mayBeResult = serializeSized(values[0], "arguments", STAND_INS).bytes <= MAX_RESULT_BYTES;
  checkCopy("arguments", mayBeResult ? values.slice(1) : values);
}

function decoded(value: Json, { shared = [] }: Sharing): unknown {
  return deserialize(JSON.stringify([value, ...shared]), STAND_INS);
}

function checkCopy(name: string, value: unknown): void {
  const { bytes } = serializeSized(value, name, STAND_INS);
  if (bytes <= MAX_TIMER_BYTES) return;
  throw new Error(`${name}: expected at most ${MAX_TIMER_BYTES} bytes, got ${bytes}; keep the data in an object`);
}
