import { Etcd3 } from "etcd3";
import { expect, inject, onTestFinished, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { open } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { seeds } from "../../../built/seed.ts";
import { problemLog } from "../../../cluster/archive/fixtures/clusters.ts";
import { filesWith, KEPT } from "./fixtures/customers.ts";
import { CLASSES, family, PLACES, type Scene } from "./places.ts";

const SEEDS = seeds(1, inject("seed"));
const SETTINGS = { idempotencyMs: 1, eventRetentionMs: 1, logger: problemLog().logger };

/** Plants a text in each place, removes them all, and purges. The seed chooses the orders, the values and the means. */
async function play(
  seed: number,
  stage: Pick<Scene, "app" | "options" | "propose">,
  isStored: (text: string) => Promise<boolean>,
) {
  const random = seededRandom(seed);
  const pick: Scene["pick"] = (...items) => items[Math.floor(random() * items.length)] as never;
  const shuffled = <Item>(items: Item[]) =>
    items
      .map((item) => ({ item, rank: random() }))
      .sort((one, other) => one.rank - other.rank)
      .map(({ item }) => item);
  const { app } = stage;
  await app.Box.get("kept").set(family(KEPT), true);
  const places = shuffled(Object.entries(PLACES)).map(([name, plant], at) => ({
    name,
    plant,
    id: `id${at}`,
    text: `secret-${at}-text`,
  }));
  const removals = [];
  for (const { name, plant, id, text } of places) {
    removals.push(await plant({ ...stage, pick, id, text }));
    expect(await isStored(text), name).toBe(true);
  }
  for (const remove of shuffled(removals)) await remove();
  const removedAt = Date.now();
  await expect.poll(Date.now).toBeGreaterThan(removedAt + 1);
  await app.purge();
  const leaks = [];
  for (const { name, text } of places) if (await isStored(text)) leaks.push(name);
  expect(leaks).toEqual([]);
  expect(await isStored(KEPT)).toBe(true);
  expect(await app.Box.get("kept").get()).toEqual(family(KEPT));
}

test.each(SEEDS)("no file has what was removed before a purge; seed %i", async (seed) => {
  const options = { directory: temporaryFolder(), peers: 1, attach: true } as const;
  await using app = await open(CLASSES, { ...options, ...SETTINGS });
  const propose = (command: unknown) => app.cluster.session().propose(command);
  await play(seed, { app, options, propose }, async (text) => filesWith(text, options.directory).length > 0);
});

test.each(SEEDS)("nor has a key in etcd; seed %i", async (seed) => {
  await using server = await startEtcd({ peers: 1 });
  const client = new Etcd3({ hosts: [...server.hosts] });
  onTestFinished(() => client.close());
  const options = { etcd: { hosts: server.hosts, prefix: "app/" } };
  await using app = await open(CLASSES, { etcd: options.etcd, ...SETTINGS });
  const propose = (command: unknown) => app.host.session().propose(command);
  const isStored = async (text: string) =>
    Object.values(await client.getAll().buffers()).some((value) => value.includes(text));
  await play(seed, { app, options, propose }, isStored);
});
