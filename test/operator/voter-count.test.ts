import { expect, test } from "vitest";
import type { CallName } from "./fixtures/error-codes.ts";
import type { LogRecord } from "./fixtures/log.ts";
import { allowedVoters } from "./fixtures/voter-count.ts";

let lastId = 0;

/** @param outcome undefined for a call that is pending, or was killed. */
function call(name: CallName, outcome?: string, ...args: unknown[]): LogRecord[] {
  const id = ++lastId;
  const begun: LogRecord = { type: "call", id, name, args };
  return outcome === undefined ? [begun] : [begun, { type: "return", id, name, outcome }];
}

test.for<[string, LogRecord[][], number, number]>([
  ["replacements and purges", [call("replace", "ok"), call("replace"), call("purge", "ERR_STOPPED")], 3, 3],
  ["a new voter and a new learner", [call("addVoter", "ok"), call("addLearner", "ok")], 4, 4],
  ["a killed addition", [call("addVoter")], 3, 4],
  ["a promotion and a removal", [call("promote", "ok"), call("remove", "ok")], 2, 4],
  ["the removal of an unknown peer", [call("remove", "ERR_UNKNOWN_PEER")], 3, 3],
  ["a resize that has timed out", [call("resize", "ERR_TIMEOUT", 5)], 3, 5],
  ["a resize that has succeeded", [call("remove"), call("resize", "ok", 5)], 5, 5],
  ["a count at rest", [call("addVoter"), [{ type: "rest", voters: 4 }]], 4, 4],
])("the allowed number of voters after %s", ([, records, min, max]) => {
  expect(allowedVoters(records.flat())).toEqual({ min, max });
});
