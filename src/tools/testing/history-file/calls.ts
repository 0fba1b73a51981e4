import type { RaftError } from "../../../base/errors/errors.ts";
import type { ClientId, OperationOutcome } from "../history.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";
import { type HistoryItem, toClient, toOp, toWhole, toWord, wrongField } from "./fields.ts";
import type { ExactTime, LocatedCall } from "./operation.ts";

/** The fields of a call. */
export type CallField =
  | "client"
  | "op"
  | "key"
  | "value"
  | "version"
  | "expected"
  | "ttlMs"
  | "expiresAt"
  | "applied"
  | "output"
  | "call"
  | "return"
  | "outcome";

const OPS = "put, get, append, increment, expire, delete, cas or set";
const VERSION = "a whole number, 0 for an absent key";
/** The outcomes by name. Jepsen's names are accepted, too. */
const OUTCOMES: Readonly<Record<string, OperationOutcome>> = {
  ok: "ok",
  failed: "failed",
  fail: "failed",
  unknown: "unknown",
  info: "unknown",
};

/**
 * Reads an item that is a whole call, in the format that `parseHistory` describes.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if a field is missing or has a wrong value.
 */
export function readCall(item: HistoryItem): LocatedCall<ExactTime> {
  return { line: item.line, operation: new CallReader(item).read() };
}

/** Reads the fields of one call. Its errors name the line. */
class CallReader {
  readonly #line: number;
  readonly #fields: HistoryItem["fields"];

  constructor({ line, fields }: HistoryItem) {
    this.#line = line;
    this.#fields = fields;
  }

  read(): LocatedCall<ExactTime>["operation"] {
    const client = this.#client();
    const input = this.#input();
    const call = this.#time("call");
    const end = this.#optional("return") === undefined ? undefined : this.#time("return");
    const outcome = this.#outcome(end);
    if (end !== undefined && end < call) throw this.#wrong("return", `a time no earlier than its call at ${call}`);
    const times = { call, return: end, outcome };
    if (outcome !== "ok") return { client, input, output: undefined, ...times };
    const isEntry = input.op === "get" && this.#optional("version") !== undefined;
    const output = isEntry ? this.#entry() : this.#output(input);
    return { client, input: isEntry ? { ...input, op: "entry" } : input, output, ...times };
  }

  #client(): ClientId {
    const client = toClient(this.#field("client"));
    if (client === undefined) throw this.#wrong("client", "a number or a string");
    return client;
  }

  #input(): KeyValueInput {
    const op = toOp(this.#field("op"));
    const key = this.#field("key");
    if (typeof key !== "string" || key === "") throw this.#wrong("key", "a string of at least one character");
    switch (op) {
      case "get":
      case "delete":
        return { op, key };
      case "put":
        return { op, key, value: this.#value(), ...this.#ttl() };
      case "append": {
        const value = this.#value();
        if (typeof value === "string") return { op, key, value, ...this.#ttl() };
        throw this.#wrong("value", "a string to append");
      }
      case "set": {
        const value = this.#value();
        if (this.#optional("version") === undefined) return { op, key, value, ...this.#ttl() };
        return { op, key, value, version: this.#version("version"), ...this.#ttl() };
      }
      case "increment":
        return { op, key, by: this.#integer("value"), ...this.#ttl() };
      case "expire": {
        const expiry = { op, key, ttlMs: null, ...this.#ttl() };
        return this.#optional("version") === undefined ? expiry : { ...expiry, version: this.#version("version") };
      }
      case "cas":
        return { op, key, expected: this.#field("expected") ?? undefined, value: this.#value(), ...this.#ttl() };
      default:
        throw this.#wrong("op", OPS);
    }
  }

  #value(): unknown {
    const value = this.#field("value");
    if (value === null) throw this.#wrong("value", "anything but null, which stands for an absent key");
    return value;
  }

  #ttl(): { readonly ttlMs: number } | undefined {
    const ttlMs = this.#optional("ttlMs");
    if (ttlMs === undefined) return undefined;
    if (typeof ttlMs === "number" && ttlMs > 0) return { ttlMs };
    throw this.#wrong("ttlMs", "milliseconds above 0");
  }

  #integer(name: "value" | "output"): number {
    const integer = this.#field(name);
    if (Number.isSafeInteger(integer)) return integer as number;
    throw this.#wrong(name, "a safe integer");
  }

  #output({ op }: KeyValueInput): unknown {
    if (op === "get") return this.#field("output");
    if (op === "increment") return this.#integer("output");
    if (op !== "cas" && op !== "set" && op !== "expire") return undefined;
    const applied = this.#field("applied");
    if (typeof applied !== "boolean") throw this.#wrong("applied", "true or false");
    if (op === "expire") return applied;
    const output = this.#fields["output"];
    if (op === "set") return output === undefined ? { ok: applied } : { ok: applied, version: this.#version("output") };
    return applied || output === undefined ? { swapped: applied } : { swapped: applied, value: output };
  }

  /** The output of a `get` that has a version: the entry that it read. */
  #entry(): unknown {
    const value = this.#field("output");
    const version = this.#version("version");
    if ((version === 0) !== (value === null)) {
      throw this.#wrong("version", value === null ? "0 for an absent key" : "1 or more for a key that exists");
    }
    if (value === null) return null;
    const { expiresAt } = this.#fields;
    if (expiresAt === undefined) return { value, version };
    if (expiresAt === null || typeof expiresAt === "number") return { value, version, expiresAt };
    throw this.#wrong("expiresAt", "milliseconds since 1970, or null for no deadline");
  }

  #version(name: "version" | "output"): number {
    const version = toWhole(this.#fields[name]);
    if (typeof version === "number" && version >= 0) return version;
    throw this.#wrong(name, VERSION);
  }

  #outcome(end: ExactTime | undefined): OperationOutcome {
    const stated = this.#optional("outcome");
    const outcome = stated === undefined ? (end === undefined ? "unknown" : "ok") : OUTCOMES[toWord(stated) ?? ""];
    if (outcome === undefined) throw this.#wrong("outcome", "ok, failed or unknown");
    if (outcome === "ok" && end === undefined) throw this.#wrong("return", "a time");
    return outcome;
  }

  #time(name: CallField): ExactTime {
    const time = toWhole(this.#field(name));
    if (time === undefined) throw this.#wrong(name, "a whole number of nanoseconds");
    return time;
  }

  #field(name: CallField): unknown {
    const value = this.#fields[name];
    if (value === undefined) throw this.#wrong(name, "something");
    return value;
  }

  /** The value of a field that may be missing. Null counts as missing. */
  #optional(name: CallField): unknown {
    return this.#fields[name] ?? undefined;
  }

  #wrong(name: CallField, expected: string): RaftError {
    return wrongField(this.#line, name, expected, this.#fields[name]);
  }
}
