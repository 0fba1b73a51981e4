import { expect, test } from "vitest";
import { checkBounds } from "../../../../src/testing/simulator/checks/bounds.ts";
import type { Subject } from "../../../../src/testing/simulator/checks/subject.ts";

/** Commits and applies entries in steps of this size up to `last`, without ever taking a snapshot. */
function applyInSteps(step: number, last: number): void {
  const raft = { id: "p1", commitIndex: 0, log: { firstIndex: 0 } };
  const subject = { id: "p1", incarnation: 1, raft, lastApplied: 0 };
  for (let index = 0; index <= last; index += step) {
    raft.commitIndex = index;
    subject.lastApplied = index;
    checkBounds(subject as unknown as Subject, 10);
  }
}

test("a backlog that is committed in one step may be applied before a snapshot, but the log may not keep growing", () => {
  expect(() => applyInSteps(3_000, 3_000)).not.toThrow();
  expect(() => applyInSteps(3_000, 6_000)).toThrow("keeps 6000 applied entries");
  expect(() => applyInSteps(10, 3_000)).toThrow("applied entries");
});
