import { expect, test, vi } from "vitest";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { NO_CLASSES } from "../../../../src/encoding/values/classes.ts";
import { serialize } from "../../../../src/encoding/values/copy.ts";
import { CallQueue, QueuedCall } from "../../../../src/services/object/executor/call-queue.ts";

const newQueue = () => new CallQueue({ ...NODE_CLOCK, after: () => () => {} }, 1 << 20);

function add(queue: CallQueue, isRead: boolean, signal?: AbortSignal): QueuedCall {
  const invocation = { object: "", method: "m", isBuiltin: false, args: [], isRead, idempotency: undefined };
  const call = new QueuedCall(invocation, signal ? { signal } : {}, NO_CLASSES, 0, vi.fn(), vi.fn());
  queue.add(call);
  return call;
}

test("a call that is aborted before its commit fails is counted once, so the next call is still awaited", () => {
  const [queue, controller] = [newQueue(), new AbortController()];
  const aborted = add(queue, false, controller.signal);
  queue.take(1, queue.last);
  add(queue, false);
  controller.abort();
  queue.fail(aborted, new Error("the commit has failed"));
  expect([queue.isEmpty, queue.settled]).toEqual([false, { ok: 0, failed: 1 }]);
});

test("a call that is aborted while its result is decoded is counted once", () => {
  const [queue, controller] = [newQueue(), new AbortController()];
  const aborted = add(queue, false, controller.signal);
  const outcome = {
    // Decoding can run the user's `decode`.
    get serialized() {
      controller.abort();
      return serialize([1], "result", NO_CLASSES);
    },
  };
  queue.settle(aborted, outcome);
  expect(queue.settled).toEqual({ ok: 1, failed: 0 });
});

test("the leading reads end at the first write that is still to run, or at their limit", () => {
  const [queue, controller] = [newQueue(), new AbortController()];
  add(queue, true);
  add(queue, false, controller.signal);
  for (const isRead of [true, true, false, true]) add(queue, isRead);
  const leading = (count: number) => queue.leadingReads(count).map(({ number }) => number);
  expect(leading(9)).toEqual([1]);
  controller.abort();
  expect([leading(9), leading(3)]).toEqual([
    [1, 3, 4],
    [1, 3],
  ]);
});
