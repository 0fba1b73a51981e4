import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isQuorum, majority, quorumValue } from "../../src/raft/quorum.ts";

const votersOf = (values: readonly unknown[]) => values.map((_, at) => `p${at}`);

describe("quorums (§5.2, §5.3)", () => {
  it("any two majorities have a voter in common, and no smaller number suffices", () => {
    for (let voters = 1; voters <= 20; voters++) {
      expect(2 * majority(voters)).toBeGreaterThan(voters);
      expect(2 * (majority(voters) - 1)).toBeLessThanOrEqual(voters);
    }
  });

  it("only voters count, and each once", () => {
    const voters = ["p1", "p2", "p3"];
    const isQuorumOf = (...granted: string[]) => isQuorum(voters, (voter) => new Set(granted).has(voter));
    expect(isQuorumOf("p1", "p3")).toBe(true);
    expect(isQuorumOf("p1", "p1")).toBe(false);
    expect(isQuorumOf("p1", "p4", "p5")).toBe(false);
  });

  it("the quorum's value is the highest that a majority has reached", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { minLength: 1, maxLength: 9 }), (values) => {
        const voters = votersOf(values);
        const reachedBy = (voter: string) => values[voters.indexOf(voter)] ?? 0;
        const found = quorumValue(voters, reachedBy);
        expect(isQuorum(voters, (voter) => reachedBy(voter) >= found)).toBe(true);
        expect(isQuorum(voters, (voter) => reachedBy(voter) > found)).toBe(false);
      }),
    );
  });
});
