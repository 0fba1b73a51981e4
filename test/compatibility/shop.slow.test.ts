import { createReadStream } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import * as flotilla from "../../src/index.ts";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { importLines } from "../../src/services/object/data/import.ts";
import { all } from "../services/object/fixtures/classes.ts";
import { BEYOND_GAP, unpackAside } from "./open-states.ts";
import { FAR, KEY, NOTES, partsIn, type Shop, shopOf } from "./shop.ts";
import { OBJECT_PREFIXES } from "./states.ts";
import { keep, versionsOf } from "./versions.ts";

/** The versions that stored events without ids, and the id that the second one then gets. */
const WITHOUT_IDS = ["b6c1543", "ea6ca9d"];
const SECOND_ID = "NGXFaM4gwhzKf_zCt616bT";
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 10 });

/** Checks what `fillShop` has left. @param next the position of the next event. */
async function expectShop(shop: Shop, version: string, next: unknown = 3): Promise<void> {
  const tea = shop.Item.get("tea/é");
  await until(async () => expect(await tea.count()).toBe(14));
  expect(await shop.Item.get("tea/é", KEY).sell(300)).toBe(300);
  expect(await shop.Till.get("main").show()).toEqual({ cents: 320, notes: NOTES });
  expect((await shop.Item.list()).ids).toEqual(["tea/é"]);
  expect(await all(shop.Item.timers("tea/é"))).toMatchObject([{ key: "far", method: "restock", due: new Date(FAR) }]);
  expect(await tea.sell(1)).toBe(321);
  const handled: unknown[] = [];
  await shop.consume("books", ({ position, event, eventId }) => void handled.push([position, event, eventId]));
  await until(() =>
    expect(handled).toEqual([
      [2, { cents: 20 }, WITHOUT_IDS.includes(version) ? SECOND_ID : expect.stringContaining(".")],
      [next, { cents: 1 }, expect.stringContaining(".")],
    ]),
  );
}

describe.each(versionsOf("shop"))("the objects of version %s", (version) => {
  const unpack = () => unpackAside(`shop.${version}.tar.br`);

  test.each(["directory", "directories"] as const)("are complete in their %s, whose members can change", (option) =>
    keep("stored", version, async () => {
      await using shop = await flotilla.open(shopOf(flotilla), { [option]: partsIn(unpack())[option] });
      await expectShop(shop, version);
      const { supervisor } = shop;
      expect(supervisor.configuration).toEqual({ voters: ["p2", "p3", "p4"], learners: ["p5"], removed: ["p1"] });
      await supervisor.promotePeer("p5");
      expect((await supervisor.addPeer()).id).toBe("p6");
    }),
  );

  test("are complete in their backup", () =>
    keep("backup", version, async () => {
      const folder = unpack();
      const directory = join(folder, "restored");
      await flotilla.restore(partsIn(folder).backup, directory);
      await using shop = await flotilla.open(shopOf(flotilla), { directory });
      await expectShop(shop, version, BEYOND_GAP);
    }));

  test("are complete in their export", () =>
    keep("stored", version, async () => {
      const folder = unpack();
      const directory = join(folder, "imported");
      const options = { peers: undefined, signal: new AbortController().signal, onLine() {} };
      await importLines(createReadStream(partsIn(folder).export), directory, options);
      await using shop = await flotilla.open(shopOf(flotilla), { directory });
      await expectShop(shop, version, BEYOND_GAP);
    }));
});

// 5f1357b is the only one with format 3.
test.each(versionsOf("shop-killed", ["5f1357b"]))("the objects of version %s are complete after a kill", (version) =>
  keep("stored", version, async () => {
    await using shop = await flotilla.open(shopOf(flotilla), {
      directory: unpackAside(`shop-killed.${version}.tar.br`),
    });
    await expectShop(shop, version);
  }),
);

test.each(versionsOf("shop-on-hosts"))("the objects of version %s are complete in etcd, also after a kill", (version) =>
  keep("stored", version, async () => {
    await using server = await startEtcd({ peers: 1, directory: unpackAside(`shop-on-hosts.${version}.tar.br`) });
    for (const prefix of [OBJECT_PREFIXES.stopped, OBJECT_PREFIXES.killed]) {
      await using shop = await flotilla.open(shopOf(flotilla), { etcd: { hosts: server.hosts, prefix } });
      await expectShop(shop, version);
    }
  }),
);
