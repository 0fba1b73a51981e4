import { describe, expect, it } from "vitest";
import type { TracedOutcome } from "../../../src/cluster/monitoring/trace.ts";
import { traceOutcome } from "../../../src/cluster/replica/traced-outcome.ts";
import { AppliedLog } from "../../../src/tools/testing/applied-log.ts";

const returned = (result: unknown, restoredAt = 0) => traceOutcome({ result, threw: undefined }, restoredAt);
const threw = (name: string, message: string) => traceOutcome({ result: undefined, threw: { name, message } }, 0);
const entry = (outcome: TracedOutcome, index = 1) =>
  ({ index, term: 1, kind: "command", command: "go", outcome }) as const;
const LARGE = "x".repeat(2 << 20);

/** The failure if p1 and p2 report these outcomes of one command. */
function failure(one: TracedOutcome, other: TracedOutcome, log = new AppliedLog()): string | undefined {
  log.take("p1", 1, [entry(one)]);
  try {
    log.take("p2", 1, [entry(other)]);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

describe("The results of a command", () => {
  it.each([
    ["the order of keys", returned({ a: 1, b: 2 }), returned({ b: 2, a: 1 })],
    ["the order of keys, if they are large", returned({ a: LARGE, b: 2 }), returned({ b: 2, a: LARGE })],
    ["the names of errors", threw("Error", "no"), threw("RangeError", "no")],
    ["what cannot be encoded", returned({ a: () => {}, b: new Map() }), returned({ b: new Map(), a: () => {} })],
  ])("may differ in %s", (_, one, other) => {
    expect(failure(one, other)).toBeUndefined();
  });

  it.each([
    [threw("Error", "no"), threw("Error", "never"), /threw Error: 'no' on p1, but threw Error: 'never' on p2/],
    [returned(1), threw("Error", "no"), /returned 1 on p1, but threw/],
    [returned([LARGE, 1]), returned([LARGE, 2]), /more than 1 MiB .* on p1, but .* more than 1 MiB/],
    [returned({}), returned(new Map()), /returned {} on p1, but returned a value that cannot be encoded/],
  ])("must not differ otherwise (%#)", (one, other, message) => {
    expect(failure(one, other)).toMatch(message);
  });

  it("are reported with the command, both values, the field and the cause", () => {
    expect(failure(returned({ token: 2 }), returned({ token: 1 }))?.split("\n")).toEqual([
      "The command 'go' at index 1 returned { token: 2 } on p1, but returned { token: 1 } on p2.",
      "They first differ in .token: 2 and 1.",
      expect.stringMatching(/^Both applied.*Possible causes are nondeterminism.*a query/),
    ]);
  });

  it("point to the snapshot of the peer that was restored last, whichever reports first", () => {
    expect(failure(returned(1, 7), returned(2))).toMatch(/cause is the snapshot: p1 .* index 7/);
    expect(failure(returned(1, 3), returned(2, 7))).toMatch(/cause is the snapshot: p2 .* index 7/);
    expect(failure(returned(1, 7), returned(2, 7))).toMatch(/causes are nondeterminism/);
  });

  it("are compared with those of the peer's earlier incarnation", () => {
    const log = new AppliedLog();
    log.take("p1", 1, [entry(returned(1))]);
    expect(() => log.take("p1", 2, [entry(returned(2))])).toThrow("returned 2 on p1 after its restart");
  });

  it("are not compared if that is turned off", () => {
    expect(failure(returned(1), returned(2), new AppliedLog(false))).toBeUndefined();
  });

  it("are forgotten, oldest first, when they take too much memory", () => {
    const log = new AppliedLog();
    const big = returned(new Uint8Array(1_000_000));
    for (let index = 1; index <= 100; index++) log.take("p1", 1, [entry(big, index)]);
    log.take("p2", 1, [entry(returned(0), 1)]);
    expect(() => log.take("p3", 1, [entry(returned(0), 100)])).toThrow("at index 100");
  });
});
