import { messageOf, unlessThrown } from "../../../../base/errors/thrown.ts";
import { agreeing } from "../../../../base/quantities.ts";
import { construct } from "../../../../machine/clock/command-clock.ts";
import { restoresGradually } from "../../../../machine/offers.ts";
import { beginMachineRestoration, restoreMachine } from "../../../../machine/state-field/restore.ts";
import type { Restoration, StateMachine } from "../../../../machine/state-machine.ts";
import { Draw } from "../draw.ts";
import { checksumOf, compareImages, snapshotOf } from "./state-image.ts";
import { Violation } from "./violation.ts";

/** The least numbers of chunks into which a snapshot is split. The last cuts a small one after every byte. */
const SPLITS = [2, 32, 2_048];
/** How often a difference must recur, since a machine may also fail by chance, or on a test's demand. */
const CONFIRMATIONS = 8;

const BOUNDARIES =
  "A peer passes the same bytes, but splits them anywhere between two characters. Join the chunks first, as with " +
  "Buffer.concat([...chunks]), or carry the incomplete end of each over to the next.";
const MERGE =
  "With beginRestore, a follower that lags restores its leader's snapshot over its own state. Build the new state in new " +
  "collections, and assign every field.";
const DISAGREEMENT = "A peer uses restore() when it starts, and beginRestore() for a snapshot from its leader.";
const EARLY =
  "The machine applies commands and answers queries until finish(), which may never be called. Assign the new state there.";

type Chunks = readonly Uint8Array[];
type Method = "restore" | "beginRestore";

/** A snapshot, and the machines to restore it into. */
export interface RestoreTrial {
  /** The chunks as `snapshot` has produced them, after the entry `index`. */
  readonly written: Chunks;
  readonly index: number;
  readonly createMachine: () => StateMachine;
  /** Creates a machine that has applied some of the commands before `index`. */
  readonly createLagging: () => StateMachine;
}

/** Two ways to get a machine, which must have the same state. */
interface Comparison {
  readonly usual: () => StateMachine;
  readonly other: () => StateMachine;
  /** What it means if they differ, and what is special about `other`. */
  readonly headline: string;
  readonly advice: string;
}

/**
 * Checks that a snapshot restores the same state by either method, however its bytes are split, and, if the machine has
 * `beginRestore`, whatever state it replaces. A machine that cannot restore it at all, or whose snapshots differ each time, passes.
 * @throws Violation
 */
export function checkRestores(trial: RestoreTrial): void {
  for (const comparison of comparisonsOf(trial)) compare(comparison, trial.createMachine);
}

function* comparisonsOf({ written, index, createMachine, createLagging }: RestoreTrial): Generator<Comparison> {
  const bytes = Buffer.concat(written);
  const draw = new Draw("chunks", checksumOf(bytes));
  const splits = [[bytes], ...SPLITS.map((count) => split(bytes, count, draw))];
  const isGradual = restoresGradually(createMachine());
  const methods: Method[] = isGradual ? ["restore", "beginRestore"] : ["restore"];
  const snapshot = `the snapshot of entry ${index}`;
  for (const method of methods) {
    // A peer falls back to `restore` if a restoration throws before `finish`.
    const isAccepted = (chunks: Chunks) =>
      unlessThrown(() =>
        method === "restore" ? restore(createMachine(), method, chunks) : begin(createMachine(), chunks),
      );
    const whole = [written, [bytes]].find(isAccepted);
    if (whole === undefined) continue;
    const usual = () => restore(createMachine(), method, whole);
    for (const chunks of splits) {
      const pieces = agreeing(chunks.length, "one chunk", `${chunks.length} chunks`);
      const headline = `${method}() depends on the boundaries of its chunks:\n  with ${snapshot} in ${pieces} instead of ${whole.length}`;
      yield { usual, other: () => restore(createMachine(), method, chunks), headline, advice: BOUNDARIES };
    }
    if (!isGradual) continue;
    yield {
      usual,
      other: () => restore(createLagging(), method, whole),
      headline: `${method}() does not replace the whole state:\n  with ${snapshot} over an earlier state`,
      advice: MERGE,
    };
    if (method === "restore") continue;
    yield {
      usual: () => restore(createMachine(), "restore", whole),
      other: usual,
      headline: `beginRestore() disagrees with restore():\n  with ${snapshot} and beginRestore()`,
      advice: DISAGREEMENT,
    };
    yield {
      usual: createLagging,
      other: () => {
        const machine = createLagging();
        begin(machine, whole);
        return machine;
      },
      headline: `beginRestore() changes the state before finish():\n  after the chunks of ${snapshot}`,
      advice: EARLY,
    };
  }
}

function compare({ usual, other, headline, advice }: Comparison, createMachine: () => StateMachine): void {
  const expected = unlessThrown(() => snapshotOf(usual()));
  if (expected === undefined) return;
  const problemOf = (make: () => StateMachine) => {
    try {
      const mismatch = compareImages(snapshotOf(make()), expected, { isOrdered: false, createMachine });
      return mismatch && `the state ${mismatch.one}, whereas otherwise it ${mismatch.other}`;
    } catch (error) {
      return `it throws: ${messageOf(error)}`;
    }
  };
  const problem = problemOf(other);
  const recurs = () => problemOf(usual) === undefined && problemOf(other) !== undefined;
  if (problem === undefined || !Array.from({ length: CONFIRMATIONS }).every(recurs)) return;
  throw new Violation("equal state", `${headline}, ${problem}\n  ${advice}`);
}

function restore(machine: StateMachine, method: Method, chunks: Chunks): StateMachine {
  construct(() => (method === "restore" ? restoreMachine(machine, copiesOf(chunks)) : begin(machine, chunks).finish()));
  return machine;
}

/** Begins a restoration, and adds all chunks. The machine must have `beginRestore`. */
function begin(machine: StateMachine, chunks: Chunks): Restoration {
  return construct(() => {
    const restoration = beginMachineRestoration(machine as Required<StateMachine>);
    for (const chunk of copiesOf(chunks)) restoration.add(chunk);
    return restoration;
  });
}

/** A machine may keep the chunks, and change them. */
function copiesOf(chunks: Chunks): Chunks {
  return chunks.map((chunk) => Buffer.from(new Uint8Array(chunk).buffer));
}

function split(bytes: Uint8Array, count: number, draw: Draw): Chunks {
  const chunks: Uint8Array[] = [];
  let start = 0;
  do {
    const end = start + draw.integer(1, Math.max(1, Math.floor(bytes.length / count)));
    chunks.push(bytes.subarray(start, end));
    start = end;
  } while (start < bytes.length);
  return chunks;
}
