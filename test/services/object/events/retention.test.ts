import { expect, test, vi } from "vitest";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Account } from "../fixtures/classes.ts";

const HOUR = 3_600_000;
const options = { eventRetentionMs: HOUR };
type App = Awaited<ReturnType<typeof openInMemory<{ Account: typeof Account }>>>;

/** The position of the oldest event that is kept, or that the next one will have. */
const oldest = (app: App) =>
  app
    .events({ after: 0 })
    .next()
    .then(
      ({ value }) => value?.position,
      (error) => (error.code === "ERR_COMPACTED" ? error.firstIndex : Promise.reject(error)),
    );

test("an event expires at its age, and not before", async () => {
  await using app = await openInMemory({ Account }, options);
  await app.Account.get("a").add(1);
  await app.clock.advance(HOUR / 2);
  await app.Account.get("a").add(2);
  await app.clock.advance(HOUR / 2 - 1);
  expect(await oldest(app)).toBe(1);
  await app.clock.advance(1);
  expect(await oldest(app)).toBe(2);
  await app.clock.advance(HOUR / 2);
  expect(await oldest(app)).toBe(3);
});

test("when all events have expired, an outdated reader fails and a current one goes on", async () => {
  await using app = await openInMemory({ Account }, options);
  await Promise.all(Array.from({ length: 9_000 }, () => app.Account.get("a").add(1)));
  await app.clock.advance(HOUR);
  await expect(app.Account.events("a", { after: 8_999 }).next()).rejects.toMatchObject({ code: "ERR_COMPACTED" });
  const readers = [app.events({ after: 9_000 }), app.Account.events("a", { after: 9_000 }), app.Account.events("a")];
  const next = Promise.all(readers.map((reader) => reader.next()));
  await app.Account.get("a").add(1);
  expect((await next).map(({ value }) => value?.position)).toEqual([9_001, 9_001, 9_001]);
});

test("an event is kept until all consumers have handled it", async () => {
  await using app = await openInMemory({ Account }, options);
  await (await app.consume("mailer", () => {})).stop();
  await app.Account.get("a").add(1);
  await app.clock.advance(2 * HOUR);
  expect(await oldest(app)).toBe(1);
  const handler = vi.fn();
  await app.consume("mailer", handler);
  await app.clock.idle();
  expect(handler).toHaveBeenCalledOnce();
  expect(await oldest(app)).toBe(2);
});

test("events from before the option count from when it was first set", async () => {
  const before = await openInMemory({ Account });
  await before.Account.get("a").add(1);
  await before.clock.advance(5 * HOUR);
  await before.stop();
  await using app = await openInMemory({ Account }, { ...options, from: before });
  await app.clock.advance(HOUR - 1);
  expect(await oldest(app)).toBe(1);
  await app.clock.advance(1);
  expect(await oldest(app)).toBe(2);
});

test("an idempotency key outlasts the events of its call", async () => {
  await using app = await openInMemory({ Account }, options);
  const add = () => app.Account.get("a", { idempotencyKey: "k" }).add(1);
  await add();
  await app.clock.advance(23 * HOUR);
  await add();
  expect(await app.Account.get("a").total()).toBe(1);
});

test.each([0, -1, 1.5, "1h"])("eventRetentionMs: %s is refused", async (eventRetentionMs) => {
  await expect(openInMemory({ Account }, { eventRetentionMs } as never)).rejects.toThrow(/^eventRetentionMs: expected/);
});
