import { RaftError } from "../../base/errors/errors.ts";
import { constructMachine, hasReadClockOrRandom, migrationEntry, runAt } from "../clock/command-clock.ts";
import { refuseUnfinished } from "../contract/promises.ts";
import { beginRestoration, restoreSnapshot } from "../contract/snapshots.ts";
import { type GradualMachine, restoresGradually } from "../offers.ts";
import { versionNumber } from "../release/version-number.ts";
import type { Restoration, SimpleStateMachine } from "../state-machine.ts";
import { loadStoredState, type Maker, makerOf } from "./instances.ts";
import { isStoredState, SIGNATURE } from "./signature.ts";
import { SnapshotDigest } from "./snapshot-digest.ts";
import type { ReadState } from "./stored-state.ts";
import { storesState } from "./stores-state.ts";

// A machine in memory may gain or lose its own `snapshot` in a deploy. So the writer of a snapshot decides who reads it.

/** A machine that wraps an instance gets the version of the snapshot too, and passes it on. */
interface Restorable {
  restore(chunks: Iterable<Uint8Array>, version?: number): void;
}

const triedRestores = new WeakMap<object, { readonly digest: string; readonly state: unknown }>();

const KEEP_RESTORE =
  "the state machine's own snapshot() has written its stored state, and it has no restore() to read that. Keep restore(), " +
  "which must set this.state, until every peer has taken a new snapshot, as after snapshot() of the cluster";
const KEEP_STATE =
  "the stored state is that of the field `state`, and the state machine has no such field. Keep that field until every " +
  "peer has taken a new snapshot, as after snapshot() of the cluster";

/**
 * Loads a snapshot into a machine in memory, and migrates a field `state` that flotilla stores.
 * @param version of the machine that has written it. Default: a snapshot of the machine's own making is not migrated.
 * @throws RaftError `ERR_MACHINE_MODULE` if the machine lacks the member that the snapshot needs; what `restoreSnapshot`,
 * a codec or `migrate` throws.
 */
export function restoreMachine(machine: Restorable, chunks: Iterable<Uint8Array>, version?: number): void {
  const maker = makerOf(machine);
  if (maker === undefined) {
    restoreSnapshot({ restore: (parts) => machine.restore(parts, version) }, chunks);
    return;
  }
  const tried = triedRestores.get(machine);
  triedRestores.delete(machine);
  // The chunks can be read only once, and are needed if they are not those of the trial.
  const all = tried === undefined ? chunks : [...chunks];
  if (tried !== undefined && SnapshotDigest.of(all) === tried.digest) {
    (machine as Partial<SimpleStateMachine>).state = tried.state;
    return;
  }
  const from = restoreUnmigrated(machine, maker, all)?.header.version ?? version;
  if (from !== undefined && storesState(machine)) migrate(machine, versionNumber(from));
}

/**
 * Lets the machine's next restore adopt the result of a trial, if it has the same snapshot. `migrate` must run once: it may
 * change a constant of its module that becomes a part of the state.
 * @param digest the {@link SnapshotDigest} of that snapshot.
 */
export function keepTrial(machine: object, digest: string, state: unknown): void {
  triedRestores.set(machine, { digest, state });
}

/**
 * The part of {@link restoreMachine} before the migration.
 * @returns undefined if the machine's own `snapshot` has written the chunks.
 */
export function restoreUnmigrated(
  machine: Restorable,
  maker: Maker,
  chunks: Iterable<Uint8Array>,
): ReadState | undefined {
  const { start, all } = peek(chunks);
  if (isStoredState(start)) return restoreField(machine, maker, all);
  restoreSnapshot(typeof machine.restore === "function" ? machine : { restore: refuseOwnSnapshot }, all);
  return undefined;
}

/** Like `beginRestoration`. Its `add` throws for a snapshot of the field `state`, which {@link restoreMachine} reads. */
export function beginMachineRestoration(machine: GradualMachine): Restoration {
  const restoration = beginRestoration(machine);
  let start: Uint8Array = new Uint8Array();
  return {
    add(chunk) {
      if (start.byteLength < SIGNATURE.byteLength) start = extend(start, chunk);
      if (isStoredState(start)) throw new Error("a snapshot of the field `state` cannot be restored in steps");
      restoration.add(chunk);
    },
    finish: () => restoration.finish(),
  };
}

function restoreField(machine: object, { Class, create }: Maker, chunks: Iterable<Uint8Array>): ReadState {
  if (!Object.hasOwn(machine, "state")) throw new RaftError("ERR_MACHINE_MODULE", KEEP_STATE);
  // Only a machine with `beginRestore` is restored after it has been used.
  const { state: initial } = (restoresGradually(machine) ? create() : machine) as SimpleStateMachine;
  const read = loadStoredState().read(chunks, Class, initial);
  (machine as SimpleStateMachine).state = read.state;
  loadStoredState().inherit(machine as SimpleStateMachine, read);
  return read;
}

/** What a call of `migrate` has done beside changing the state. */
export interface Migration {
  readonly returned: unknown;
  readonly hasReadClockOrRandom: boolean;
}

/**
 * Peers load a snapshot at different times and marks, so the clock and the random numbers depend only on the version. A
 * new version that uses them is refused; see review.ts. One that has accepted commands must keep getting these values.
 * @returns undefined if the state has the machine's version.
 */
export function migrate(machine: object, from: number): Migration | undefined {
  const simple = machine as SimpleStateMachine;
  const to = versionNumber(simple.version);
  const run = () => {
    const returned: unknown = simple.migrate?.(from);
    refuseUnfinished(returned, "migrate");
    return { returned, hasReadClockOrRandom: hasReadClockOrRandom() };
  };
  return from < to ? runAt(migrationEntry(to), () => constructMachine(run)) : undefined;
}

function refuseOwnSnapshot(): never {
  throw new RaftError("ERR_MACHINE_MODULE", KEEP_RESTORE);
}

/** Reads as many bytes as the signature has. @returns those, and all chunks, which can be read once. */
function peek(chunks: Iterable<Uint8Array>): { start: Uint8Array; all: Iterable<Uint8Array> } {
  const source = chunks[Symbol.iterator]();
  const read: Uint8Array[] = [];
  let start: Uint8Array = new Uint8Array();
  while (start.byteLength < SIGNATURE.byteLength) {
    const next = source.next();
    if (next.done) return { start, all: read };
    read.push(next.value);
    start = extend(start, next.value);
  }
  return { start, all: Iterator.concat(read, Iterator.from(source)) };
}

/** Appends a chunk to the first bytes of a snapshot, as far as the signature may reach. */
function extend(start: Uint8Array, chunk: Uint8Array): Uint8Array {
  return Buffer.concat([start, chunk.subarray(0, SIGNATURE.byteLength)]);
}
