import { describe, expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { type CurrentCall, describeCall } from "../../../src/cluster/threads/machine-calls.ts";
import { RestartPolicy } from "../../../src/cluster/threads/restarter.ts";

const OPTIONS = { intensity: 3, periodMs: 1_000, backoffMs: [10, 100] } as const;

/**
 * The delay until the restart, or the error if the peer is marked as failed.
 * @param index the entry that was being applied; 0 for none.
 */
function exit(policy: RestartPolicy, now: number, index?: number): number | RaftError {
  return exitIn(policy, now, index === undefined ? undefined : { call: index === 0 ? "none" : "apply", index });
}

function exitIn(policy: RestartPolicy, now: number, call: CurrentCall | undefined): number | RaftError {
  const decision = policy.onExit(now, call);
  return decision.action === "restart" ? decision.delayMs : decision.error;
}

describe("the intensity", () => {
  test("allows this number of exits within the period, and fails the peer at the next one", () => {
    const policy = new RestartPolicy("p1", OPTIONS);
    for (const now of [0, 100, 200]) expect(exit(policy, now)).toBeTypeOf("number");
    expect(exit(policy, 1_000)).toMatchObject({
      code: "ERR_GIVEN_UP",
      outcome: "not-applied",
      message: expect.stringMatching(/"p1".* died 4 times within 1000 ms, and no more than 3/),
    });
  });

  test("ignores exits that are older than the period", () => {
    const policy = new RestartPolicy("p1", OPTIONS);
    for (let now = 0; now < 20_000; now += 334) expect(exit(policy, now)).toBeTypeOf("number");
  });

  test("of 0 fails the peer at the first exit", () => {
    const policy = new RestartPolicy("p1", { ...OPTIONS, intensity: 0 });
    expect(exit(policy, 5)).toMatchObject({ code: "ERR_GIVEN_UP" });
  });

  test("also counts requested exits", () => {
    const policy = new RestartPolicy("p1", OPTIONS);
    exit(policy, 0);
    exit(policy, 1, 7);
    exit(policy, 2);
    expect(exit(policy, 3)).toMatchObject({ code: "ERR_GIVEN_UP" });
  });
});

describe("the error of a peer that is marked as failed", () => {
  test("has the reason of its last death as its cause", () => {
    const policy = new RestartPolicy("p1", { ...OPTIONS, intensity: 1 });
    const reasons = ["the first", "the last"].map((reason) => new RaftError("ERR_STORAGE_FAILED", reason));
    expect(policy.onExit(0, undefined, reasons[0])).toMatchObject({ action: "restart" });
    expect(policy.onExit(1, undefined, reasons[1])).toMatchObject({
      error: { code: "ERR_GIVEN_UP", message: expect.stringMatching(/Last error: the last$/), cause: reasons[1] },
    });
  });

  test("says that the last exit was requested", () => {
    const policy = new RestartPolicy("p1", { ...OPTIONS, intensity: 0 });
    expect(exit(policy, 0)).toMatchObject({
      cause: { code: "ERR_PEER_DOWN" },
      message: expect.stringContaining("on request"),
    });
  });
});

describe("the backoff", () => {
  const patient = { ...OPTIONS, intensity: 100 };

  test("doubles up to its limit", () => {
    const policy = new RestartPolicy("p1", patient);
    expect([0, 100, 200, 300, 400, 500].map((now) => exit(policy, now))).toEqual([10, 20, 40, 80, 100, 100]);
  });

  test("starts again at the lowest delay after the peer was up for a period", () => {
    const policy = new RestartPolicy("p1", patient);
    exit(policy, 0);
    expect(exit(policy, 100)).toBe(20);
    // The peer was up since 120.
    expect(exit(policy, 1_119)).toBe(40);
    expect(exit(policy, 1_159 + 1_000)).toBe(10);
  });

  test("begins with the lowest delay at the first exit, whenever that is", () => {
    expect(exit(new RestartPolicy("p1", patient), 0)).toBe(10);
    expect(exit(new RestartPolicy("p1", patient), 1e12)).toBe(10);
  });
});

describe("an exit for a reason outside the peer", () => {
  test("delays the restart longer each time, and does not count for the intensity", () => {
    const policy = new RestartPolicy("p1", { ...OPTIONS, intensity: 0 });
    expect([0, 100, 200, 300, 400, 500].map((now) => policy.delayMs(now))).toEqual([10, 20, 40, 80, 100, 100]);
    expect(exit(policy, 600)).toMatchObject({ code: "ERR_GIVEN_UP" });
  });
});

describe("a command that kills", () => {
  const patient = { ...OPTIONS, intensity: 100 };

  test("is named after the peer died of it three times in a row", () => {
    const policy = new RestartPolicy("p1", patient);
    expect(exit(policy, 0, 17)).toBe(10);
    expect(exit(policy, 5_000, 17)).toBe(10);
    expect(exit(policy, 10_000, 17)).toMatchObject({
      code: "ERR_GIVEN_UP",
      message: expect.stringContaining("the entry at index 17"),
    });
  });

  test("is named even if the same exit also exceeds the intensity", () => {
    const policy = new RestartPolicy("p1", { ...OPTIONS, intensity: 2 });
    exit(policy, 0, 17);
    exit(policy, 1, 17);
    expect(exit(policy, 2, 17)).toMatchObject({ message: expect.stringContaining("index 17") });
  });

  test("is not named if the peer died elsewhere in between", () => {
    const policy = new RestartPolicy("p1", patient);
    for (const index of [17, 17, 18, 17, 17, 0, 17, 17]) expect(exit(policy, 0, index)).toBeTypeOf("number");
  });

  test("is found although the peer was crashed on request in between", () => {
    const policy = new RestartPolicy("p1", patient);
    for (const index of [17, undefined, 17, undefined]) expect(exit(policy, 0, index)).toBeTypeOf("number");
    expect(exit(policy, 0, 17)).toMatchObject({ message: expect.stringContaining("index 17") });
  });

  test("is not suspected if no command was being applied", () => {
    const policy = new RestartPolicy("p1", patient);
    for (const index of [0, 0, 0, 0, undefined, undefined, undefined, undefined]) {
      expect(exit(policy, 0, index)).toBeTypeOf("number");
    }
  });

  test("is not the only possible cause: snapshots and restores are named too", () => {
    for (const call of ["load", "snapshot", "restore"] as const) {
      const policy = new RestartPolicy("p1", patient);
      expect(exitIn(policy, 0, { call, index: 1 })).toBeTypeOf("number");
      expect(exitIn(policy, 0, { call, index: 2 })).toBeTypeOf("number");
      expect(exitIn(policy, 0, { call, index: 3 })).toMatchObject({
        code: "ERR_GIVEN_UP",
        message: expect.stringContaining(describeCall({ call, index: 3 })),
      });
    }
  });

  test("is found although the peer died of queries in between", () => {
    const policy = new RestartPolicy("p1", patient);
    for (let time = 0; time < 5; time++) {
      expect(exitIn(policy, 0, { call: "query", index: 17 })).toBeTypeOf("number");
    }
    for (const index of [17, 17]) {
      expect(exit(policy, 0, index)).toBeTypeOf("number");
      expect(exitIn(policy, 0, { call: "query", index })).toBeTypeOf("number");
    }
    expect(exit(policy, 0, 17)).toMatchObject({ message: expect.stringContaining("index 17") });
  });
});

test("a machine that loads too slowly is not told to change, but which stuckMs would help", () => {
  const policy = new RestartPolicy("p1", OPTIONS);
  const stuck = new RaftError("ERR_MACHINE_STUCK", "p1 was terminated");
  const decisions = [0, 60_000, 120_000].map((now) => policy.onExit(now, { call: "load", index: 0 }, stuck));
  const message = expect.stringContaining("loading its state machine. If that is only slow, raise stuckMs above 60000");
  expect(decisions.at(-1)).toMatchObject({ error: { code: "ERR_GIVEN_UP", message } });
});
