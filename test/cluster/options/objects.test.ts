import { expect, test } from "vitest";
import { openInMemory } from "../../../src/tools/testing/memory/open-in-memory.ts";

class Account {
  charges = 0;
  charge() {
    return ++this.charges;
  }
  delete() {
    return "the method";
  }
}

test("a repeated delete leaves alone the object that was created in between", async () => {
  await using app = await openInMemory({ Account }, { idempotencyMs: 1_000 });
  const remove = (idempotencyKey: string) => app.Account.delete("a", { idempotencyKey });
  expect(await remove("absent")).toBe(false);
  await app.Account.get("a").charge();
  expect(await Promise.all([remove("absent"), remove("k"), remove("k")])).toEqual([false, true, true]);
  await app.Account.get("a").charge();
  expect([await remove("k"), await app.Account.exists("a")]).toEqual([true, true]);
  await app.clock.advance(1_001);
  expect([await remove("k"), await app.Account.exists("a")]).toEqual([true, false]);
});

test("delete shares no key with a method of that name", async () => {
  await using app = await openInMemory({ Account });
  const options = { idempotencyKey: "k" };
  await app.Account.get("a").charge();
  expect(await app.Account.get("a", options).delete()).toBe("the method");
  expect([await app.Account.delete("a", options), await app.Account.exists("a")]).toEqual([true, false]);
});

test.each(["from", "since"])("events refuses %s", async (name) => {
  await using app = await openInMemory({ Account });
  const message = `events: ${name}: no such option; expected only after, signal`;
  expect(() => app.events({ [name]: 0 })).toThrow(message);
  expect(() => app.Account.events("a", { [name]: 0 })).toThrow(message);
});

test("an option of a related method is refused", async () => {
  await using app = await openInMemory({ Account });
  const shared = { timeoutMs: 60_000, idempotencyKey: "k" };
  await expect(app.Account.exists("a", shared)).rejects.toThrow("exists: idempotencyKey: no such option");
});
