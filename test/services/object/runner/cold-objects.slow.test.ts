import { expect, test } from "vitest";
import { open } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import classes from "../fixtures/carts.ts";

// A call that reaches many stored objects loads them without running again for each.

const IDS = Array.from({ length: 200 }, (_, at) => `item ${at}`);
const MODULE = new URL("../fixtures/carts.ts", import.meta.url);
/** Three are needed. A busy machine adds one for each answer that comes too late. */
const MAX_RUNS = 12;

type App = Pick<Awaited<ReturnType<typeof openInMemory<typeof classes>>>, "Item" | "Cart">;

async function fill(app: App): Promise<void> {
  await Promise.all(IDS.map((id, at) => app.Item.get(id).set(5, IDS[at + 1])));
}

async function check(app: App, method: "price" | "follow"): Promise<void> {
  const before = await app.Cart.get("cart").runs();
  expect(await app.Cart.get("cart")[method](IDS)).toBe(1_000);
  expect((await app.Cart.get("cart").runs()) - before).toBeLessThanOrEqual(MAX_RUNS);
}

test.each(["price", "follow"] as const)("%s runs a few times in memory", async (method) => {
  await using app = await openInMemory(classes, { objectCacheBytes: 0 });
  await fill(app);
  await check(app, method);
});

test.each([
  ["the app's thread", classes, false],
  ["a thread of its own", MODULE, false],
  ["an owner that others may attach to", classes, true],
])("a method that reaches 200 objects runs a few times in %s", async (_, source, attach) => {
  const options = { directory: temporaryFolder(), peers: 1, attach, objectCacheBytes: 0 };
  await using app = await open(source as typeof classes, options);
  await fill(app);
  await check(app, "price");
  await check(app, "follow");
});

test("a method that reaches 200 objects runs a few times in an attached app", async () => {
  const options = { directory: temporaryFolder(), peers: 1, attach: true };
  await using owner = await open<typeof classes>(MODULE, options);
  await fill(owner);
  await using guest = await open(classes, options);
  await check(guest, "price");
});
