import { inspect } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { type OptionNames, strictOptions } from "../../../base/options/option-names.ts";
import { isWellFormed } from "../../../machine/codec/well-formed.ts";
import { isTtl } from "./expiry.ts";
import {
  type KeyValueCommand,
  type KeyValueQuery,
  type KeyValueWrite,
  MAX_KEY_BYTES,
  MAX_TTL_MS,
  type VersionCheck,
} from "./key-value-types.ts";

/*
 * Validates commands and queries before they are sent, since JavaScript callers have no type checks. The map itself
 * ignores unknown fields: logs may hold them, and a subclass may define them.
 */

const KEYED = { op: true, key: true };
const TIMED = { ...KEYED, ttlMs: true };
const COMMAND_FIELDS = {
  get: strictOptions("get: ", KEYED),
  delete: strictOptions("delete: ", KEYED),
  put: strictOptions("put: ", { ...TIMED, value: true }),
  append: strictOptions("append: ", { ...TIMED, value: true }),
  set: strictOptions("set: ", { ...TIMED, value: true, version: true }),
  cas: strictOptions("cas: ", { ...TIMED, value: true, expected: true }),
  increment: strictOptions("increment: ", { ...TIMED, by: true }),
  expire: strictOptions("expire: ", { ...TIMED, version: true }),
  sweep: strictOptions("sweep: ", { op: true }),
  txn: strictOptions("txn: ", { op: true, commands: true, checks: true }),
};
/** An entry that was read may serve as a check, so it may have a `value` and a deadline. */
const CHECK_FIELDS = strictOptions("txn: checks.", { key: true, version: true, value: true, expiresAt: true });
const QUERY_FIELDS: Readonly<Record<KeyValueQuery["op"], OptionNames>> = {
  get: COMMAND_FIELDS.get,
  entry: strictOptions("entry: ", KEYED),
  keys: strictOptions("keys: ", { op: true, prefix: true }),
  scan: strictOptions("scan: ", { op: true, prefix: true, from: true, to: true, pageSize: true }),
  changes: strictOptions("changes: ", { ...KEYED, prefix: true, after: true, told: true, smallValues: true }),
  size: strictOptions("size: ", { op: true }),
  digest: strictOptions("digest: ", { op: true }),
};

/**
 * Checks a command of the map.
 * @throws RaftError `ERR_INVALID_COMMAND`; `ERR_INVALID_OPTION` for an unknown field.
 */
export function checkCommand(given: unknown): void {
  const command = fieldsOf<KeyValueCommand>(given, "command", "an object with an op, for the key-value map");
  if (command.op === "sweep") {
    COMMAND_FIELDS.sweep.checkNames(command);
    return;
  }
  if (command.op !== "txn") {
    checkWrite(command, "put, set, get, append, increment, expire, delete, cas, txn or sweep");
    return;
  }
  COMMAND_FIELDS.txn.checkNames(command);
  const { commands, checks = [] } = command;
  checkWrites(commands);
  checkChecks(checks);
}

/**
 * Checks the names of a query's fields. The map refuses every other mistake in a query.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function checkQuery(query: unknown): void {
  if (!isObject(query)) return;
  const { op } = query as KeyValueQuery;
  if (typeof op === "string" && Object.hasOwn(QUERY_FIELDS, op)) QUERY_FIELDS[op].checkNames(query);
  if (op === "keys" || op === "scan") refuseUndefined(`${op}: `, query, "prefix");
}

/**
 * A selector that a failed lookup has left undefined must not select all keys.
 * @throws RaftError `ERR_INVALID_OPTION` if the field is present and undefined.
 */
export function refuseUndefined(place: string, options: object, field: "key" | "prefix"): void {
  if (!(field in options) || Reflect.get(options, field) !== undefined) return;
  throw invalidOption(place + field, "a string, or no such field for all keys", undefined);
}

/** Whether the text can be encoded, and has no more characters than a key may have. */
export function isSendable(text: string): boolean {
  return text.length <= MAX_KEY_BYTES && isWellFormed(text);
}

/** @throws RaftError `ERR_INVALID_COMMAND`, as all the following functions do. */
export function checkKey(key: unknown): string {
  if (typeof key !== "string" || key === "") throw invalid("key", "a string of at least one character", key);
  // A character takes three bytes at most.
  if (key.length * 3 <= MAX_KEY_BYTES) return key;
  const bytes = Buffer.byteLength(key);
  if (bytes <= MAX_KEY_BYTES) return key;
  const message = `key: expected at most ${MAX_KEY_BYTES} bytes, got ${bytes}: ${inspect(key.slice(0, 40))}...`;
  throw new RaftError("ERR_INVALID_COMMAND", message);
}

export function checkValue(value: unknown): unknown {
  if (value !== undefined) return value;
  throw new RaftError("ERR_INVALID_COMMAND", "value: expected anything but undefined, which means absent");
}

/** Checks the string that `append` adds. */
export function checkText(value: unknown): string {
  if (typeof value === "string") return value;
  throw invalid("value", "a string to append", value);
}

/** Checks the number that `increment` adds. */
export function checkAmount(by: unknown): number {
  if (Number.isSafeInteger(by)) return by as number;
  throw invalid("by", "a safe integer", by);
}

export function checkTtl(ttlMs: unknown): number {
  if (isTtl(ttlMs)) return ttlMs;
  throw invalid("ttlMs", `milliseconds above 0, up to ${MAX_TTL_MS}`, ttlMs);
}

export function checkVersion(version: unknown): number {
  if (Number.isInteger(version) && (version as number) >= 0) return version as number;
  const error = invalid("version", "a whole number, 0 for an absent key", version);
  if (version !== undefined) throw error;
  const advice =
    "Write `entry?.version ?? 0` for a key that may be absent, or omit the field to write without a condition";
  throw new RaftError(error.code, `${error.message}. ${advice}`);
}

function checkWrites(commands: unknown): void {
  if (!Array.isArray(commands)) throw invalid("commands", "an array", commands);
  for (const command of commands) {
    checkWrite(
      fieldsOf<KeyValueWrite>(command, "commands", "objects"),
      "put, set, get, append, increment, expire, delete or cas",
    );
  }
  refuseOwnConditions(commands);
}

/** If the condition of one write failed, the other writes would still be applied. */
function refuseOwnConditions(commands: readonly KeyValueWrite[]): void {
  const writes = commands.filter(({ op }) => op !== "get");
  const conditional = writes.find((write) => "version" in write || "expected" in write);
  if (conditional === undefined || writes.length === 1) return;
  const { op, key } = conditional;
  const [field, version] =
    "version" in conditional ? ["version", conditional.version] : ["expected", "entry?.version ?? 0"];
  throw new RaftError(
    "ERR_INVALID_COMMAND",
    `txn: the ${op} of ${inspect(key)} has its own ${field}, and the other writes would be applied even if that failed. ` +
      `Make it a condition of the whole transaction, with checks: [{ key: ${inspect(key)}, version: ${version} }]`,
  );
}

function checkChecks(checks: unknown): void {
  if (!Array.isArray(checks)) throw invalid("checks", "an array", checks);
  for (const check of checks) {
    const { key, version } = fieldsOf<VersionCheck>(check, "checks", "objects");
    CHECK_FIELDS.checkNames(check);
    checkKey(key);
    checkVersion(version);
  }
}

/** @param ops those that are valid in its place, for an error. */
function checkWrite(write: KeyValueWrite, ops: string): void {
  checkOperands(write, ops);
  checkKey(write.key);
  refuseIgnoredConditions(write);
  COMMAND_FIELDS[write.op].checkNames(write);
  if (write.op !== "expire" && "ttlMs" in write && write.ttlMs !== undefined) checkTtl(write.ttlMs);
}

function checkOperands(write: KeyValueWrite, ops: string): void {
  switch (write.op) {
    case "get":
    case "delete":
      return;
    case "set":
      if ("version" in write) checkVersion(write.version);
      checkValue(write.value);
      return;
    case "put":
      checkValue(write.value);
      return;
    case "append":
      checkText(write.value);
      return;
    case "increment":
      checkAmount(write.by);
      return;
    case "expire":
      if ("version" in write) checkVersion(write.version);
      if (write.ttlMs !== null) checkTtl(write.ttlMs);
      return;
    case "cas":
      if (!("expected" in write)) {
        const message = "cas: expected: not given; give undefined for an absent key";
        throw new RaftError("ERR_INVALID_COMMAND", message);
      }
      checkValue(write.value);
      return;
    default:
      throw invalid("op", ops, (write as { op?: unknown }).op);
  }
}

/** The map would apply a command regardless of a condition that belongs to another `op`. */
function refuseIgnoredConditions(write: KeyValueWrite): void {
  const { op, key } = write;
  if (op !== "set" && op !== "expire" && "version" in write) {
    const check = inspect({ key, version: write.version ?? 0 });
    throw ignoredCondition(op, "version", write.version, `make it the condition of a txn, with checks: [${check}]`);
  }
  if (op !== "cas" && "expected" in write) {
    const advice = "use the op cas, or give the key's version in the checks of a txn";
    throw ignoredCondition(op, "expected", write.expected, advice);
  }
}

function ignoredCondition(op: string, field: string, value: unknown, advice: string): RaftError {
  return new RaftError("ERR_INVALID_COMMAND", `${op} takes no ${field}, got ${inspect(value)}: ${advice}`);
}

function fieldsOf<Fields>(value: unknown, what: string, expected: string): Fields {
  if (isObject(value)) return value as Fields;
  throw invalid(what, expected, value);
}

function invalid(what: string, expected: string, value: unknown): RaftError {
  return new RaftError("ERR_INVALID_COMMAND", `${what}: expected ${expected}, got ${inspect(value)}`);
}
