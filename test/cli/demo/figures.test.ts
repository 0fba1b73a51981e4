import { describe, expect, test } from "vitest";
import { Figures } from "../../../src/cli/demo/figures.ts";

const crash = (peer: string) => ({ type: "crash", peer, incarnation: 1, requested: true, error: undefined }) as const;
const acked = (term: number) => ({ outcome: "acked", index: 1, term }) as const;

describe("the figures", () => {
  test("time a failover from the leader's death to the first acknowledgement of a later term", () => {
    const figures = new Figures(3);
    figures.onEvent({ type: "leader", peer: "p1", term: 4 });
    figures.onEvent(crash("p1"));
    figures.onAttempt(acked(4));
    expect(figures.failovers).toHaveLength(0);
    figures.onAttempt(acked(5));
    expect(figures.failovers).toHaveLength(1);
    figures.onAttempt(acked(5));
    expect(figures.failovers).toHaveLength(1);
  });

  test("do not time the death of a follower", () => {
    const figures = new Figures(3);
    figures.onEvent({ type: "leader", peer: "p1", term: 4 });
    figures.onEvent(crash("p2"));
    figures.onAttempt(acked(5));
    expect(figures.failovers).toHaveLength(0);
    expect(figures.crashes).toBe(1);
  });

  test.each([
    ["p1", "p2"],
    ["p2", "p1"],
  ])("do not time a restart as a failover, if %s and then %s die", (...victims) => {
    const figures = new Figures(3);
    figures.onEvent({ type: "leader", peer: "p1", term: 4 });
    for (const peer of victims) figures.onEvent(crash(peer));
    for (const peer of victims) figures.onEvent({ type: "up", peer, incarnation: 2 });
    figures.onEvent({ type: "leader", peer: "p3", term: 5 });
    figures.onAttempt(acked(5));
    expect(figures.failovers).toHaveLength(0);
    figures.onEvent(crash("p3"));
    figures.onAttempt(acked(6));
    expect(figures.failovers).toHaveLength(1);
  });

  test("count the outcomes of commands", () => {
    const figures = new Figures(3);
    for (const attempt of [acked(1), acked(1), { outcome: "unknown" }, { outcome: "refused" }] as const) {
      figures.onAttempt(attempt);
    }
    expect(figures).toMatchObject({ acked: 2, unknown: 1, refused: 1 });
  });
});
