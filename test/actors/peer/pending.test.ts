import { describe, expect, it } from "vitest";
import { PendingCommands } from "../../../src/actors/peer/pending.ts";
import type { Answer } from "../../../src/cluster/replica/replies.ts";

/** Encodes each result as one byte, so that tests can read them. */
const encode = (results: readonly number[]) => Uint8Array.from(results);

function results(answers: readonly Answer[]): unknown[] {
  return answers.map(({ client, reply }) => {
    if (reply.kind === "results")
      return { client, from: reply.firstId, index: reply.index, results: [...reply.results] };
    if (reply.kind === "refused") return { client, from: reply.firstId, count: reply.count, refused: reply.error.code };
    return reply;
  });
}

describe("commands that wait for their results", () => {
  it("answers a batch in one message when its last command is applied", () => {
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 7, { firstIndex: 3, lastIndex: 4, term: 2 }, 10);
    pending.applied(2, 1, 10, answers);
    pending.applied(3, 2, 11, answers);
    expect(answers).toEqual([]);
    pending.applied(4, 2, 12, answers);
    expect(results(answers)).toEqual([{ client: 1, from: 7, index: 3, results: [11, 12] }]);
  });

  it("reports a command as not applied when another leader's entry took its place", () => {
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 1, { firstIndex: 3, lastIndex: 5, term: 2 }, 10);
    pending.applied(3, 2, 11, answers);
    pending.applied(4, 3, 12, answers);
    expect(results(answers)).toEqual([
      { client: 1, from: 1, index: 3, results: [11] },
      { client: 1, from: 2, count: 2, refused: "ERR_SUPERSEDED" },
    ]);
    pending.applied(5, 3, 13, answers);
    expect(answers).toHaveLength(2);
  });

  it("distinguishes commands that were appended at the same index in different terms", () => {
    // The peer led in term 2, another leader replaced its entry 3, and it leads again in term 4. The "Students' Guide
    // to Raft" describes this case under "re-appearing indices".
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 1, { firstIndex: 3, lastIndex: 3, term: 2 }, 10);
    pending.add(1, 2, { firstIndex: 3, lastIndex: 3, term: 4 }, 10);
    pending.applied(3, 4, 11, answers);
    expect(results(answers)).toEqual([
      { client: 1, from: 1, count: 1, refused: "ERR_SUPERSEDED" },
      { client: 1, from: 2, index: 3, results: [11] },
    ]);
  });

  it("reports commands that another leader removed from the log as not applied, without waiting for their indices", () => {
    // The peer led in term 2, and no other peer got its entries 4 to 9. It leads again in term 4, but these commands
    // still use up its limit of pending bytes.
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 1, { firstIndex: 4, lastIndex: 6, term: 2 }, 30);
    pending.add(2, 1, { firstIndex: 7, lastIndex: 9, term: 2 }, 40);
    pending.applied(3, 2, 11, answers);
    expect(answers).toEqual([]);
    expect(pending.bytes).toBe(70);
    pending.applied(4, 4, 12, answers);
    expect(results(answers)).toEqual([
      { client: 1, from: 1, count: 3, refused: "ERR_SUPERSEDED" },
      { client: 2, from: 1, count: 3, refused: "ERR_SUPERSEDED" },
    ]);
    expect(pending.bytes).toBe(0);
  });

  it("reports an unknown outcome for commands within a snapshot, and later ones of earlier terms as not applied", () => {
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 1, { firstIndex: 4, lastIndex: 5, term: 2 }, 10);
    pending.add(1, 3, { firstIndex: 8, lastIndex: 8, term: 2 }, 10);
    pending.applied(4, 2, 11, answers);
    pending.coveredBySnapshot({ index: 6, term: 3 }, answers);
    expect(results(answers)).toEqual([
      { client: 1, from: 1, index: 4, results: [11] },
      { client: 1, from: 2, count: 1, refused: "ERR_UNKNOWN_OUTCOME" },
      { client: 1, from: 3, count: 1, refused: "ERR_SUPERSEDED" },
    ]);
    expect(pending.bytes).toBe(0);
  });

  it("answers an older command whose entry a later leader still committed", () => {
    const pending = new PendingCommands<number>(encode);
    const answers: Answer[] = [];
    pending.add(1, 1, { firstIndex: 3, lastIndex: 4, term: 2 }, 10);
    pending.add(1, 3, { firstIndex: 4, lastIndex: 4, term: 4 }, 10);
    pending.applied(3, 2, 11, answers);
    pending.applied(4, 2, 12, answers);
    expect(results(answers)).toEqual([
      { client: 1, from: 3, count: 1, refused: "ERR_SUPERSEDED" },
      { client: 1, from: 1, index: 3, results: [11, 12] },
    ]);
  });
});
