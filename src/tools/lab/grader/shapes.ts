import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import { inspectShort } from "../../testing/inspect-short.ts";

// The shapes of what a solution passes to the tester, and how such values are copied and measured.

const KINDS = {
  "a whole number from 0": (value: unknown) => Number.isSafeInteger(value) && Number(value) >= 0,
  "true or false": (value: unknown) => typeof value === "boolean",
  "a Uint8Array": types.isUint8Array,
  "a command that start() was given": (value: unknown) => value !== undefined,
};

/** The fields of an object. A shape in brackets stands for an array. */
export interface Shape {
  readonly [field: string]: keyof typeof KINDS | readonly [Shape];
}

const COUNT = "a whole number from 0";
const FLAG = "true or false";
const BYTES = "a Uint8Array";
const COMMAND = "a command that start() was given";

export const REQUESTS = {
  requestVote: { term: COUNT, candidateId: COUNT, lastLogIndex: COUNT, lastLogTerm: COUNT },
  appendEntries: {
    term: COUNT,
    leaderId: COUNT,
    prevLogIndex: COUNT,
    prevLogTerm: COUNT,
    entries: [{ index: COUNT, term: COUNT, command: COMMAND }],
    leaderCommit: COUNT,
  },
  installSnapshot: { term: COUNT, leaderId: COUNT, lastIncludedIndex: COUNT, lastIncludedTerm: COUNT, data: BYTES },
} as const;

export const SHAPES = {
  requestVote: { term: COUNT, voteGranted: FLAG },
  appendEntries: { term: COUNT, success: FLAG },
  installSnapshot: { term: COUNT },
  getState: { term: COUNT, isLeader: FLAG },
  start: { index: COUNT, term: COUNT },
  command: { index: COUNT, command: COMMAND },
  snapshot: { index: COUNT, term: COUNT, snapshot: BYTES },
  state: { state: BYTES },
  stateAndSnapshot: { state: BYTES, snapshot: BYTES },
} as const;

/** Describes the first field that does not fit the shape, if any. */
export function misfit(value: unknown, shape: Shape, path = ""): string | undefined {
  if (!isObject(value) || types.isPromise(value)) {
    const got = isObject(value) ? "a promise" : inspectShort(value);
    return `${path === "" ? "it" : `\`${path}\``} must be { ${Object.keys(shape).join(", ")} }, but is ${got}`;
  }
  for (const field in shape) {
    const kind = shape[field] ?? COUNT;
    const got: unknown = Reflect.get(value, field);
    if (typeof kind === "string" && KINDS[kind](got)) continue;
    const name = path === "" ? field : `${path}.${field}`;
    if (typeof kind === "string") return `\`${name}\` must be ${kind}, but is ${inspectShort(got)}`;
    if (!Array.isArray(got)) return `\`${name}\` must be an array, but is ${inspectShort(got)}`;
    const at = got.findIndex((item) => misfit(item, kind[0]) !== undefined);
    if (at !== -1) return misfit(got[at], kind[0], `${name}[${at}]`);
  }
  return undefined;
}

/** The fields that a message sets beyond those of Figure 2. A field that is false, null or undefined is not set. */
export function extraFields(message: object, shape: Shape): string[] {
  const isExtra = (field: string) => !Object.hasOwn(shape, field) && (Reflect.get(message, field) ?? false) !== false;
  return Object.keys(message).filter(isExtra);
}

/** Copies a message. Plain data, of which a long log consists, takes a tenth of the time of `structuredClone`. */
export function copyOf<Value>(value: Value): Value {
  if (!isObject(value)) return value;
  if (Array.isArray(value)) return value.map(copyOf) as Value;
  if (types.isUint8Array(value)) return new Uint8Array(value) as Value;
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const copy = { ...value };
  for (const field in copy) if (isObject(copy[field])) copy[field] = copyOf(copy[field]);
  return copy;
}

/** The bytes of a message. As in the lab's encoding, the values count, and the names of the fields do not. */
export function sizeOf(value: unknown): number {
  if (typeof value === "string" || types.isUint8Array(value)) return value.length;
  if (!isObject(value)) return typeof value === "number" ? 8 : 1;
  let size = 0;
  for (const item of Array.isArray(value) ? value : Object.values(value)) size += sizeOf(item);
  return size;
}
