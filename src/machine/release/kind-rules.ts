import { RaftError } from "../../base/errors/errors.ts";
import { type Batch, EntryKind, EntryReader } from "../../raft/entry.ts";
import { decodeWithin } from "../codec/codec.ts";
import { OBJECT_VERSIONS } from "../offers.ts";
import { SESSION_HEADER_BYTES } from "../sessions.ts";
import type { StateMachineKind } from "./kinds.ts";

// Which kinds of state machine may use the data of a directory or of a prefix in etcd.

export type Kinds = readonly StateMachineKind[];

const MAP_OPERATIONS = new Set<unknown>(["put", "set", "get", "append", "delete", "cas", "txn"]);
const ETCD_METHOD = /^(Put|DeleteRange|Txn|Compact|Purge|CountAuthChanges|(Lease|Auth|User|Role)[A-Z]\w+)$/;

/** What each kind is called in errors. */
const NAMES: Readonly<Record<StateMachineKind, string>> = {
  map: "the key-value map",
  "durable-map": "the durable key-value map",
  objects: "the store of replicated objects",
  etcd: "etcd's state machine",
  own: "a state machine of your own",
};

/** Whether machines of these kinds can open each other's data. */
export function overlap(one: Kinds, other: Kinds): boolean {
  return one.some((kind) => other.includes(kind));
}

/**
 * The error for a machine of `kinds` that meets the data of `writer`.
 * @param advice how to open the data of each kind.
 */
export function otherKind(
  place: string,
  writer: StateMachineKind,
  kinds: Kinds,
  advice: Readonly<Record<StateMachineKind, string>>,
  placeType: "directory" | "prefix",
): RaftError {
  // A later version may have recorded a kind that this one lacks.
  return new RaftError(
    "ERR_MACHINE_MODULE",
    `${place} was written by another state machine: ${NAMES[writer] ?? writer}, not ${NAMES[kinds[0] ?? "own"]}. ` +
      `Its data is unchanged; ${advice[writer] ?? "upgrade flotilla"}, or choose another ${placeType}`,
  );
}

/**
 * The kinds that may have written a state of this version; none if a machine of `kinds` may have.
 * Undefined if the version does not tell.
 */
export function otherWritersOfState(version: number, kinds: Kinds): Kinds | undefined {
  if (version < OBJECT_VERSIONS) return undefined;
  return overlap(kinds, ["objects", "own"]) ? [] : ["objects"];
}

/** Like {@link otherWritersOfState}, for commands. Undefined if there are none. @param isWholeLog see {@link writersOf}. */
export function otherWritersOfLog(commands: Iterable<unknown>, isWholeLog: boolean, kinds: Kinds): Kinds | undefined {
  let first: Kinds | undefined;
  for (const command of commands) {
    const writers = writersOf(command, isWholeLog);
    if (overlap(writers, kinds)) return [];
    first ??= writers;
  }
  return first;
}

/**
 * The kinds whose log may have this command, the most likely first. The object store checks commands itself.
 * @param isWholeLog whether the log has all commands. If not, a map may have data although it refused those that are left.
 */
function writersOf(command: unknown, isWholeLog: boolean): Kinds {
  if (isEtcdRequest(command) || (Array.isArray(command) && isEtcdRequest(command[0]))) return ["etcd"];
  if (MAP_OPERATIONS.has((command as { op?: unknown } | null | undefined)?.op)) {
    return ["map", "durable-map", "own", "objects"];
  }
  return isWholeLog ? ["own", "objects"] : ["own", "objects", "map", "durable-map"];
}

function isEtcdRequest(command: unknown): boolean {
  if (!Array.isArray(command)) return false;
  const [method, request, user] = command;
  const hasUser = user === null || typeof user === "string";
  return typeof method === "string" && ETCD_METHOD.test(method) && request instanceof Uint8Array && hasUser;
}

/** Decodes the commands of a batch lazily, beginning with the entry `from`. */
export function* commandsOf(batch: Batch, from = batch.firstIndex): Generator<unknown> {
  for (const entries = new EntryReader(batch, from); entries.next();) {
    const { kind, bytes, end } = entries;
    const start = entries.start + (kind === EntryKind.sessionCommand ? SESSION_HEADER_BYTES : 0);
    const isCommand = kind === EntryKind.command || kind === EntryKind.sessionCommand;
    if (isCommand && start < end) yield decodeWithin(bytes, start, end);
  }
}
