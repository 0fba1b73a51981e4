import { messageOf, unlessThrown } from "../../../base/thrown.ts";
import { construct } from "../../../machine/command-clock.ts";
import { restoresGradually } from "../../../machine/offers.ts";
import type { StateMachine } from "../../../machine/state-machine.ts";
import { Draw } from "../draw.ts";
import { checksumOf, compareImages, snapshotOf } from "./state-image.ts";
import { Violation } from "./violation.ts";

/** The least numbers of chunks into which a snapshot is split. The last cuts a small one after every byte. */
const SPLITS = [2, 32, 2_048];
/** How often a difference must recur, since a machine may also fail by chance, or on a test's demand. */
const CONFIRMATIONS = 8;

const ADVICE =
  "A peer passes the same bytes, but splits them anywhere, even within a character. Join the chunks first, as with " +
  "Buffer.concat([...chunks]), or carry the incomplete end of each over to the next.";

type Chunks = readonly Uint8Array[];

/**
 * Checks that a snapshot restores the same state however its bytes are split. A machine that cannot restore it at all, or
 * whose snapshots differ each time, passes.
 * @param written the chunks as `snapshot` has produced them, after the entry `index`.
 * @throws Violation
 */
export function checkChunkBoundaries(written: Chunks, index: number, createMachine: () => StateMachine): void {
  const bytes = Buffer.concat(written);
  const draw = new Draw("chunks", checksumOf(bytes));
  const splits = [[bytes], ...SPLITS.map((count) => split(bytes, count, draw))];
  for (const method of ["restore", "beginRestore"] as const) {
    const restored = (chunks: Chunks) => snapshotOf(restore(createMachine(), method, chunks));
    const usual = [written, [bytes]].find((chunks) => unlessThrown(() => restored(chunks)));
    const expected = usual && unlessThrown(() => restored(usual));
    if (usual === undefined || expected === undefined) continue;
    const problemOf = (chunks: Chunks) => {
      try {
        const mismatch = compareImages(restored(chunks), expected, { isOrdered: false, createMachine });
        return mismatch && `the state ${mismatch.one}, whereas otherwise it ${mismatch.other}`;
      } catch (error) {
        return `it throws: ${messageOf(error)}`;
      }
    };
    for (const chunks of splits) {
      const problem = problemOf(chunks);
      const recurs = () => problemOf(usual) === undefined && problemOf(chunks) !== undefined;
      if (problem === undefined || !Array.from({ length: CONFIRMATIONS }).every(recurs)) continue;
      const pieces = chunks.length === 1 ? "one chunk" : `${chunks.length} chunks`;
      const shown = `with the snapshot of entry ${index} in ${pieces} instead of ${usual.length}, ${problem}`;
      throw new Violation(
        "equal state",
        `${method}() depends on the boundaries of its chunks:\n  ${shown}\n  ${ADVICE}`,
      );
    }
    if (!restoresGradually(createMachine())) return;
  }
}

function restore(machine: StateMachine, method: "restore" | "beginRestore", chunks: Chunks): StateMachine {
  // The machine may keep the chunks, and change them.
  const copies = chunks.map((chunk) => Buffer.from(new Uint8Array(chunk).buffer));
  construct(() => {
    if (method === "restore" || !restoresGradually(machine)) return machine.restore(copies.values());
    const restoration = machine.beginRestore();
    for (const chunk of copies) restoration.add(chunk);
    restoration.finish();
  });
  return machine;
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
