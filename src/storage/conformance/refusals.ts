import assert from "node:assert/strict";
import { InvariantError } from "../../base/errors/errors.ts";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import { CHUNKS, takeSnapshot, withLog } from "./snapshot-steps.ts";
import { type CaseBody, crashAndCheck, dataOf, type Subject } from "./subject.ts";

/**
 * Tests that a wrong save throws and changes nothing. The log is 8..13, and the snapshot includes the entries up to 10.
 */
function refusal(name: string, attempt: (subject: Subject) => void): CaseBody {
  return {
    name,
    async body(fixture) {
      const subject = await withLog(fixture);
      takeSnapshot(subject, 10, 7);
      assert.throws(() => attempt(subject), InvariantError);
      await crashAndCheck(fixture, subject);
    },
  };
}

/** Tests of saves that contradict themselves, the staged chunks, the snapshot or the log. */
export const refusalCases: readonly CaseBody[] = [
  refusal("refuses a chunk with the wrong number", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, chunks: subject.numbered(CHUNKS, 1) });
  }),
  refusal("refuses a chunk that would continue the current snapshot", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, chunks: subject.numbered([dataOf(1, 1)], CHUNKS.length) });
  }),
  refusal("refuses a snapshot of more chunks than are staged", (subject) => {
    const chunks = subject.numbered(CHUNKS.slice(1));
    subject.store.save({ ...EMPTY_SAVE, chunks, snapshot: subject.infoOf(CHUNKS) });
  }),
  refusal("refuses a snapshot whose size differs from that of the staged chunks", (subject) => {
    const chunks = subject.numbered(CHUNKS);
    const snapshot = subject.infoOf(CHUNKS);
    subject.store.save({ ...EMPTY_SAVE, chunks, snapshot: { ...snapshot, bytes: snapshot.bytes + 1 } });
  }),
  refusal("refuses a snapshot without chunks", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, snapshot: subject.infoOf([]) });
  }),
  refusal("refuses an older snapshot", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, chunks: subject.numbered(CHUNKS), snapshot: subject.infoOf(CHUNKS, 9) });
  }),
  refusal("refuses a snapshot that ends after the log", (subject) => {
    const snapshot = { ...subject.infoOf(CHUNKS), index: 14 };
    subject.store.save({ ...EMPTY_SAVE, chunks: subject.numbered(CHUNKS), snapshot });
  }),
  refusal("refuses a snapshot whose last entry has another term in the log", (subject) => {
    const snapshot = { ...subject.infoOf(CHUNKS), term: 9 };
    subject.store.save({ ...EMPTY_SAVE, chunks: subject.numbered(CHUNKS), snapshot });
  }),
  refusal("refuses to compact entries that the snapshot does not include", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, compactTo: 13 });
  }),
  refusal("refuses to compact up to the middle of a batch", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, compactTo: 9 });
  }),
  refusal("refuses to truncate entries that the snapshot includes", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, truncateFrom: 10 });
  }),
  refusal("refuses to reset the log to an entry other than the snapshot's last", (subject) => {
    subject.store.save({ ...EMPTY_SAVE, resetTo: subject.infoOf(CHUNKS, 13) });
  }),
];
