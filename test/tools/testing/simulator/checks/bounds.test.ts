import { expect, test } from "vitest";
import { checkBounds } from "../../../../../src/tools/testing/simulator/checks/bounds.ts";
import type { Subject } from "../../../../../src/tools/testing/simulator/checks/subject.ts";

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

test("the log may grow while it is kept for a follower, but not afterwards", () => {
  const raft = { commitIndex: 0, log: { firstIndex: 0 } };
  const subject = { id: "p1", incarnation: 1, raft, lastApplied: 0, image: {}, driver: { keepsLog: true } };
  const apply = (count: number) => {
    for (const end = raft.commitIndex + count; raft.commitIndex < end;) {
      subject.lastApplied = ++raft.commitIndex;
      checkBounds(subject as unknown as Subject, 10);
    }
  };
  apply(5_000);
  subject.driver.keepsLog = false;
  apply(100);
  expect(() => apply(3_000)).toThrow("applied entries");
});

test("a backlog that is committed in one step may be applied before a snapshot, but the log may not keep growing", () => {
  expect(() => applyInSteps(3_000, 3_000)).not.toThrow();
  expect(() => applyInSteps(3_000, 6_000)).toThrow("keeps 6000 applied entries");
  expect(() => applyInSteps(10, 3_000)).toThrow("applied entries");
});
