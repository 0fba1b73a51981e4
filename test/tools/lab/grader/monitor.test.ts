import { expect, it } from "vitest";
import type { Happening, Request } from "../../../../src/tools/lab/grader/events.ts";
import { Monitor } from "../../../../src/tools/lab/grader/monitor.ts";

/** Peer 0 leads term 1, and its first entry has reached peer 1, which has not replied yet. */
function replicating() {
  const monitor = new Monitor(3);
  let calls = 0;
  const send = (from: number, method: Request["method"], args: object) => {
    const call = ++calls;
    monitor.observe({ kind: "request", call, from, to: 1, method, args } as Happening);
    monitor.observe({ kind: "arrival", call });
    return (reply: object) => monitor.observe({ kind: "reply", call, reply } as Happening);
  };
  const ask = (candidateId: number, term: number, last: number, extra = {}) =>
    send(candidateId, "requestVote", { term, candidateId, lastLogIndex: last, lastLogTerm: last, ...extra });
  ask(0, 1, 0)({ term: 1, voteGranted: true });
  monitor.observe({ kind: "start", peer: 0, index: 1, term: 1, command: "a" });
  const entries = [{ index: 1, term: 1, command: "a" }];
  const args = { term: 1, leaderId: 0, prevLogIndex: 0, prevLogTerm: 0, entries, leaderCommit: 0 };
  const reply = send(0, "appendEntries", args);
  return { monitor, ask, acknowledge: () => reply({ term: 1, success: true }) };
}

it("an acknowledgement contradicts an earlier vote of a later term for a shorter log", () => {
  const { ask, acknowledge } = replicating();
  ask(2, 2, 0)({ term: 2, voteGranted: true });
  expect(acknowledge).toThrow("although it had voted in term 2 for a log that ends at 0/t0");
});

it("an acknowledgement may follow a vote for a log that has its entries", () => {
  const { ask, acknowledge } = replicating();
  ask(0, 2, 1)({ term: 2, voteGranted: true });
  expect(acknowledge).not.toThrow();
});

it("a pre-vote promises nothing, and its field is named", () => {
  const { monitor, ask, acknowledge } = replicating();
  expect(monitor.unchecked).toBeUndefined();
  ask(2, 2, 0, { isPreVote: true })({ term: 1, voteGranted: true });
  expect(acknowledge).not.toThrow();
  expect(monitor.unchecked).toBe("requestVote has the field `isPreVote`");
});
