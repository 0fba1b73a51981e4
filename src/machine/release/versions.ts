import { inspect } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import { type Batch, type ByteRange, EntryKind, EntryReader, parseBatch } from "../../raft/entry.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import { contractWarning, problemOf } from "../contract/declarations.ts";
import { BUILT_IN_VERSION } from "../offers.ts";
import { SESSION_HEADER_BYTES } from "../sessions.ts";
import { storesState } from "../state-field/stores-state.ts";
import { describeUnstoredState } from "../state-field/unstored-state.ts";
import type { AnyStateMachine } from "../state-machine.ts";
import { holdsOwnSweep } from "../sweeps.ts";
import { codeOf } from "./code-hash.ts";
import { type MachineNames, namesOf } from "./names.ts";
import { versionNumber } from "./version-number.ts";

/*
 * The log records under which version of a user's state machine each command was accepted. The data of a no-op decides:
 *
 *     flotilla/version <version> <previous> <code> <secret>   a version mark: the commands after it have `version`
 *     flotilla/version <version> <previous>                   the same, from an earlier build
 *     (empty)                                                 the commands after it are unrecorded
 *     anything else                                           no meaning
 *
 * A mark ends with the word `accepts` if its code was started with `checkReplay: false`, and so may replay the commands
 * that other code has logged before it.
 *
 * The commands before a log's first mark are unrecorded too. Unrecorded commands have the `previous` of the next mark, so
 * the leader that appends that mark fixes their version for all replicas. Such a no-op is alone in its batch.
 */
const MARK = "flotilla/version ";
const ACCEPTS = "accepts";

export interface VersionMark {
  readonly version: number;
  /** The version of the unrecorded commands before the mark, if there are any. */
  readonly previous: number;
  /** The `hashOfCode` that has accepted the commands after the mark. Missing if an earlier build has written it. */
  readonly code?: string | undefined;
  /** Set if that code may replay the earlier commands of other code. */
  readonly accepts?: true;
}

/** What a state keeps of the last mark that it includes, since the log loses that. */
export type MarkInForce = Pick<SnapshotInfo, "commandVersion" | "commandCode" | "commandSecret">;

/** The fields of a state's description that are a {@link MarkInForce}. Those that are undefined are left out. */
export function markInForce({ commandVersion, commandCode, commandSecret }: MarkInForce): MarkInForce {
  return {
    ...(commandVersion !== undefined && { commandVersion }),
    ...(commandCode !== undefined && { commandCode }),
    ...(commandSecret !== undefined && { commandSecret }),
  };
}

/** What a state machine says about its versions, as plain data. */
export interface Declaration {
  readonly version: number;
  /** Whether that is the version of a built-in map, which it extends. Such a version says nothing about its own rules. */
  readonly inheritsVersion: boolean;
  /** The oldest version of commands that it can apply. */
  readonly appliesSince: number;
  readonly isDurable: boolean;
  /** Whether it is durable, and migrates its state at an entry of the log. */
  readonly canMigrate: boolean;
  /** See `storesState`. Default false. */
  readonly storesState?: boolean;
  /** See `describeUnstoredState`. */
  readonly unstoredState?: string | undefined;
  /** See `hashOfCode`. */
  readonly code: string;
  /** See `namesOf`. */
  readonly names?: MachineNames | undefined;
}

/** @throws RaftError `ERR_MACHINE_MODULE` if `appliesSince` is invalid, or a migration would be skipped. */
export function declarationOf(machine: AnyStateMachine): Declaration {
  const version = versionNumber(machine.version);
  const inheritsVersion = BUILT_IN_VERSION in machine && machine[BUILT_IN_VERSION] === version;
  const isDurable = "durable" in machine && machine.durable === true;
  const canMigrate = isDurable && typeof machine.migrate === "function";
  // A built-in map applies the commands of all versions whose state it can read.
  const { appliesSince = inheritsVersion && (!isDurable || canMigrate) ? 0 : version } = machine;
  const isValid = Number.isInteger(appliesSince) && appliesSince >= 0 && appliesSince <= version;
  if (machine.appliesSince !== undefined && !isValid) {
    const expected = `a whole number from 0 to its version, which is ${version}`;
    const message = `appliesSince of the state machine must be ${expected}, got ${inspect(appliesSince)}`;
    throw new RaftError("ERR_MACHINE_MODULE", message);
  }
  // A state from `appliesSince` on may keep its format, so a `migrate` that is never called would be skipped for good.
  const problem = isDurable && appliesSince < version ? problemOf(machine, "migrate") : undefined;
  if (problem !== undefined) throw contractWarning(problem);
  const unseen = canMigrate && machine.version === undefined ? problemOf(machine, "version") : undefined;
  if (unseen !== undefined) throw contractWarning(`migrate would never run, since ${unseen}`);
  if (canMigrate && !Number.isFinite(Number(machine.version ?? 0))) {
    const found = `version is ${inspect(machine.version, { depth: 0 })}, which counts as 0`;
    throw contractWarning(`${found}, so migrate would never run; expected a whole number`);
  }
  return {
    version,
    inheritsVersion,
    appliesSince,
    isDurable,
    canMigrate,
    storesState: storesState(machine),
    unstoredState: describeUnstoredState(machine),
    code: codeOf(machine),
    names: namesOf(machine),
  };
}

/** The data of a state machine's mark. It is ASCII. @param secret see secret.ts. */
export function formatVersionMark(
  { version, code }: Declaration,
  previous: number,
  secret: string,
  accepts = false,
): string {
  return `${MARK}${version} ${previous} ${code} ${secret}${accepts ? ` ${ACCEPTS}` : ""}`;
}

/** What the data of a no-op says about the commands after it. Undefined if it says nothing. */
export function readVersionMark(data: ByteRange): VersionMark | "unrecorded" | undefined {
  if (data.start === data.end) return "unrecorded";
  const fields = fieldsOfMark(data);
  if (fields === undefined) return undefined;
  const [version = 0, previous = 0, code, , last] = fields;
  return {
    version: Number(version),
    previous: Number(previous),
    ...(code !== undefined && { code }),
    ...(last === ACCEPTS && { accepts: true }),
  };
}

/** The secret in the data of a no-op, if it has one. It is no part of a {@link VersionMark}, which is reported. */
export function readSecret(data: ByteRange): string | undefined {
  return fieldsOfMark(data)?.[3];
}

function fieldsOfMark({ bytes, start, end }: ByteRange): string[] | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
  return text.startsWith(MARK) ? text.slice(MARK.length).split(" ") : undefined;
}

/** A part of the log in which all commands have one version. */
export interface VersionRun {
  /** The no-op that begins it. 0 for the run in which a scan begins. */
  readonly index: number;
  readonly mark: VersionMark | "unrecorded" | undefined;
  /** The index of its last command. 0 if it has none. */
  readonly lastCommand: number;
}

/** Divides consecutive batches into runs. */
export class VersionScanner {
  readonly #runs: VersionRun[] = [];
  #last: VersionRun = { index: 0, mark: undefined, lastCommand: 0 };

  /** The runs so far, in order. The first one has no mark. */
  get runs(): readonly VersionRun[] {
    return [...this.#runs, this.#last];
  }

  add(batch: Batch): this {
    const mark = markIn(batch);
    if (mark !== undefined) {
      this.#runs.push(this.#last);
      this.#last = { index: batch.firstIndex, mark, lastCommand: 0 };
    } else {
      const lastCommand = lastCommandIn(batch);
      if (lastCommand > 0) this.#last = { ...this.#last, lastCommand };
    }
    return this;
  }
}

/** See {@link readVersionMark}. */
export function markIn(batch: Batch): ReturnType<typeof readVersionMark> {
  const entries = new EntryReader(batch, batch.firstIndex);
  return entries.next() && entries.kind === EntryKind.noop ? readVersionMark(entries) : undefined;
}

/** The last command of the app in the batch; 0 if it has none. Neither a session's upkeep nor the cluster's sweep is one. */
export function lastCommandIn(batch: Batch): number {
  let last = 0;
  for (const entries = new EntryReader(batch, batch.firstIndex); entries.next();) {
    const { kind, start, end } = entries;
    const isCommand = kind === EntryKind.command && !holdsOwnSweep(entries);
    if (isCommand || (kind === EntryKind.sessionCommand && end - start > SESSION_HEADER_BYTES)) last = entries.index;
  }
  return last;
}

/** Whether a client's batch has an entry for the state machine. It has no indexes yet, so it is numbered from 1. */
export function hasCommand(packed: Uint8Array): boolean {
  const batch = parseBatch(packed);
  return lastCommandIn({ ...batch, firstIndex: 1, lastIndex: batch.lastIndex - batch.firstIndex + 1 }) > 0;
}
