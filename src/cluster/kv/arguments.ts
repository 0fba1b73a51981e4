import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";
import { strictOptions } from "../../base/option-names.ts";
import { type KeyValueWrite, MAX_KEY_BYTES, type VersionCheck } from "./map/key-value-types.ts";

// Validates the arguments of a client's methods before anything is sent, since JavaScript callers have no type checks.

const KEYED = { op: true, key: true };
/** The fields of each command of a transaction. */
const WRITE_FIELDS = {
  get: strictOptions("txn: get.", KEYED),
  delete: strictOptions("txn: delete.", KEYED),
  put: strictOptions("txn: put.", { ...KEYED, value: true }),
  append: strictOptions("txn: append.", { ...KEYED, value: true }),
  set: strictOptions("txn: set.", { ...KEYED, value: true, version: true }),
  cas: strictOptions("txn: cas.", { ...KEYED, value: true, expected: true }),
};
/** An entry that was read may serve as a check, so it may have a `value`. */
const CHECK_FIELDS = strictOptions("txn: checks.", { key: true, version: true, value: true });

/** @throws RaftError `ERR_INVALID_COMMAND`, as all these functions do. */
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

export function checkVersion(version: unknown): void {
  if (Number.isInteger(version) && (version as number) >= 0) return;
  throw invalid("version", "a whole number, 0 for an absent key", version);
}

/** Checks the commands of a transaction. @throws RaftError also `ERR_INVALID_OPTION`, for an unknown field. */
export function checkWrites(commands: unknown): void {
  if (!Array.isArray(commands)) throw invalid("commands", "an array", commands);
  for (const command of commands) {
    const write = fieldsOf<KeyValueWrite>(command, "commands");
    checkWrite(write);
    refuseIgnoredConditions(write);
    WRITE_FIELDS[write.op].check(write);
  }
}

/** Checks the conditions of a transaction. @throws RaftError as {@link checkWrites} does. */
export function checkChecks(checks: unknown): void {
  if (!Array.isArray(checks)) throw invalid("checks", "an array", checks);
  for (const check of checks) {
    const { key, version } = fieldsOf<VersionCheck>(check, "checks");
    checkKey(key);
    checkVersion(version);
    CHECK_FIELDS.check(check);
  }
}

/** The map would apply a command regardless of a condition that belongs to another `op`. */
function refuseIgnoredConditions(write: KeyValueWrite): void {
  const { op, key, version, expected } = write as KeyValueWrite & { version?: unknown; expected?: unknown };
  const refusal = (field: string, value: unknown, advice: string) =>
    new RaftError("ERR_INVALID_COMMAND", `txn: ${op} takes no ${field}, got ${inspect(value)}: ${advice}`);
  if (version !== undefined && op !== "set") {
    throw refusal("version", version, `move it to the option checks: [${inspect({ key, version })}]`);
  }
  if (expected !== undefined && op !== "cas") {
    throw refusal("expected", expected, "use the op cas, or give the key's version in the option checks");
  }
}

function checkWrite(write: KeyValueWrite): void {
  checkKey(write.key);
  switch (write.op) {
    case "get":
    case "delete":
      return;
    case "set":
      if (write.version !== undefined) checkVersion(write.version);
      checkValue(write.value);
      return;
    case "put":
      checkValue(write.value);
      return;
    case "append":
      checkText(write.value);
      return;
    case "cas":
      if (!("expected" in write)) {
        const message = "cas: expected: not given; give undefined for an absent key";
        throw new RaftError("ERR_INVALID_COMMAND", message);
      }
      checkValue(write.value);
      return;
    default:
      throw invalid("op", "put, set, get, append, delete or cas", (write as { op?: unknown }).op);
  }
}

function fieldsOf<Fields>(value: unknown, what: string): Fields {
  if (typeof value === "object" && value !== null) return value as Fields;
  throw invalid(what, "objects", value);
}

function invalid(what: string, expected: string, value: unknown): RaftError {
  return new RaftError("ERR_INVALID_COMMAND", `${what}: expected ${expected}, got ${inspect(value)}`);
}
