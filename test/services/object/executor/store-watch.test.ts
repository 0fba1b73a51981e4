import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { RaftError, type RaftErrorCode } from "../../../../src/base/errors/errors.ts";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { watchOf } from "../../../../src/services/object/executor/store-watch.ts";

/** A waiter whose check reads nothing, on a session that fails at once. It gives up after 100 checks, in case of a spin. */
function wait(code: RaftErrorCode) {
  const counts = { checks: 0 };
  const watch = watchOf({ read: () => Promise.reject(new RaftError(code, "no")) });
  return { counts, ended: watch.until("topic", undefined, async () => ++counts.checks >= 100 || undefined) };
}

test("a wait ends when the store has stopped", async () => {
  await expect(wait("ERR_STOPPED").ended).rejects.toMatchObject({ code: "ERR_STOPPED" });
});

test("a poll that keeps failing lets the event loop turn", async () => {
  const { counts, ended } = wait("ERR_OVERLOADED");
  await turn();
  expect(counts.checks).toBeLessThan(100);
  counts.checks = 100;
  await ended;
});

test("a failed poll is retried by the session's clock, which may be simulated", async () => {
  const timers: (() => void)[] = [];
  const after = (_ms: number, task: () => void) => {
    timers.push(task);
    return () => {};
  };
  const read = () => Promise.reject(new RaftError("ERR_NOT_LEADER", "no"));
  let checks = 0;
  const watch = watchOf({ read, clock: { ...NODE_CLOCK, after } });
  const ended = watch.until("topic", undefined, async () => ++checks > 1 || undefined);
  await turn();
  expect([checks, timers.length]).toEqual([1, 1]);
  timers[0]?.();
  await ended;
});
