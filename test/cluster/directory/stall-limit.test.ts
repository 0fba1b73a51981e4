import { getEventListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { withStallLimit } from "../../../src/cluster/directory/stall-limit.ts";

test("work that hangs is aborted, and not awaited", async () => {
  const { signal } = new AbortController();
  let given: AbortSignal | undefined;
  const hung = withStallLimit("reading p1", 5, signal, (watch) => {
    given = watch.signal;
    return new Promise(() => {});
  });
  await expect(hung).rejects.toMatchObject({
    code: "ERR_STORAGE_FAILED",
    message: "reading p1 has made no progress for 5 ms",
  });
  expect(given?.aborted).toBe(true);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("progress restarts the limit", async () => {
  const work = withStallLimit("reading p1", 1_000, undefined, async ({ onProgress }) => {
    // Timers fire in the order in which they are due, however late.
    for (let step = 0; step < 120; step++) await delay(10).then(onProgress);
    return "read";
  });
  expect(await work).toBe("read");
});

test.each(["before", "during"])("a signal that is aborted %s the work reaches it", async (when) => {
  const abort = new AbortController();
  if (when === "before") abort.abort("enough");
  const work = withStallLimit("reading p1", 60_000, abort.signal, ({ signal }) => delay(60_000, "read", { signal }));
  abort.abort("enough");
  await expect(work).rejects.toMatchObject({ name: "AbortError", cause: "enough" });
});
