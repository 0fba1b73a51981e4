import { expect, test } from "vitest";
import { Service, snapshotOf } from "../../../../src/tools/lab/grader/service.ts";

test.each([
  [undefined, 1, /its last save had no snapshot/],
  [snapshotOf(["a", "b"]), 3, /its last save had a snapshot up to index 2/],
])("only a gap right after a restart names the saved snapshot (%#)", (snapshot, next, advice) => {
  const service = new Service(0, []);
  service.restart(snapshot);
  expect(() => service.apply(5, "e")).toThrow(advice);
  service.apply(next, "c");
  expect(() => service.apply(5, "e")).toThrow(/next\.$/);
});
