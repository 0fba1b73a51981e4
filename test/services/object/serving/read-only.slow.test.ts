import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Objects, open, replicate, restore } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { at } from "../../../../src/services/hosts/moving/move.ts";
import { readObjects } from "../../../../src/services/object/data/stored-objects.ts";
import { unpackAside } from "../../../compatibility/open-states.ts";
import { Member } from "../../../compatibility/roster.ts";
import { partsIn } from "../../../compatibility/shop.ts";
import { OBJECT_PREFIXES } from "../../../compatibility/states.ts";
import { Cart, OldCart } from "../fixtures/canary.ts";

const MODULE = new URL("../fixtures/canary.ts", import.meta.url);
const REFUSED = { code: "ERR_READ_ONLY" };
const EMPTY = { ...REFUSED, message: expect.stringContaining("holds no objects") };
const OLD = { ...REFUSED, message: expect.stringContaining("objects of format 10") };
const POLL = { timeout: 60_000 };
const { signal } = new AbortController();

function scratch(): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-read-only-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The content of the files below a folder, except for LMDB's tables of readers. */
function filesIn(folder: string): Record<string, string> {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => !name.endsWith("lock.mdb") && statSync(join(folder, name)).isFile());
  return Object.fromEntries(files.map((name) => [name, readFileSync(join(folder, name), "base64")]));
}

function recordsIn(directory: string): Promise<unknown[]> {
  return readObjects(directory, signal, async ({ records }) => {
    const all: unknown[] = [];
    for await (const page of records("")) all.push(...page);
    return all;
  });
}

async function expectCanary(app: Pick<Objects<{ Cart: typeof Cart }>, "Cart">, cents: number): Promise<void> {
  await expect(app.Cart.get("a").add(1)).rejects.toMatchObject(REFUSED);
  expect(await app.Cart.get("a").view()).toEqual([cents, 0]);
}

test("a directory, its archive and its restored copy stay as they are", async () => {
  const folder = scratch();
  const [directory, archive, copy] = [join(folder, "data"), join(folder, "archive"), join(folder, "copy")];
  {
    await using old = await open({ Cart: OldCart }, { directory, archive, peers: 1, runTimers: false });
    await old.Cart.get("a").add(1);
    await old.Cart.get("a").addLater(1, 0);
  }
  await restore(archive, copy);
  const [records, files] = [await recordsIn(directory), filesIn(archive)];
  const options = { archive: { url: archive, restore: true }, peers: 1, readOnly: true, eventRetentionMs: 1 };
  for (const [path, classes] of [[directory, MODULE] as const, [copy, { Cart }] as const]) {
    {
      await using app = await open<{ Cart: typeof Cart }>(classes, { ...options, directory: path });
      await expectCanary(app, 100);
    }
    expect(await recordsIn(path)).toEqual(records);
  }
  expect(existsSync(join(copy, "object@format"))).toBe(false);
  for (const attach of [false, true])
    await expect(open({ Cart }, { ...options, directory: join(folder, "new"), attach })).rejects.toMatchObject(EMPTY);
  expect(existsSync(join(folder, "new"))).toBe(false);
  expect(filesIn(archive)).toEqual(files);
  await using old = await open({ Cart: OldCart }, { directory, archive, peers: 1 });
  await expect.poll(() => old.Cart.get("a").total(), POLL).toBe(2);
  await old.archived();
});

test("it attaches, becomes the owner, and serves and archives for a process that writes", async () => {
  const folder = scratch();
  const options = {
    directory: join(folder, "data"),
    archive: join(folder, "archive"),
    peers: 1,
    attach: true,
  } as const;
  await using first = await open({ Cart: OldCart }, options);
  await using app = await open({ Cart }, { ...options, readOnly: true });
  await first.Cart.get("a").add(1);
  await expectCanary(app, 100);
  await first.stop();
  await expect.poll(() => app.cluster.supervisor, POLL).toBeDefined();
  await expectCanary(app, 100);
  await using second = await open({ Cart: OldCart }, options);
  await second.Cart.get("a").addLater(1, 0);
  await expect.poll(() => second.Cart.get("a").total(), POLL).toBe(2);
  await second.archived();
  await expectCanary(app, 200);
});

test("empty directories are refused, and stay empty", async () => {
  const folder = scratch();
  const directories = ["a", "b", "c"].map((name) => join(folder, name));
  for (const path of directories) mkdirSync(path);
  await expect(open({ Cart }, { directories, readOnly: true })).rejects.toMatchObject(EMPTY);
  await expect(replicate(class {}, { directory: folder, readOnly: true })).rejects.toMatchObject(EMPTY);
  expect(readdirSync(folder, { recursive: true }).sort()).toEqual(["a", "b", "c"]);
});

test("a directory or a restored backup of an earlier format is refused, and no file changes", async () => {
  const folder = unpackAside("roster.efff7d5.tar.br");
  const { directory, backup } = partsIn(folder);
  await restore(backup, join(folder, "restored"));
  const before = filesIn(folder);
  await expect(open({ Member }, { directory, readOnly: true, attach: true })).rejects.toMatchObject(OLD);
  await expect(open({ Member }, { directory: join(folder, "restored"), readOnly: true })).rejects.toMatchObject(OLD);
  expect(filesIn(folder)).toEqual(before);
});

test("on etcd it reads beside a host that writes, and refuses a prefix that is empty or has an earlier format", async () => {
  await using server = await startEtcd({ peers: 1, directory: unpackAside("roster-on-hosts.efff7d5.tar.br") });
  const etcdAt = (prefix: string) => ({ hosts: server.hosts, prefix });
  const valuesAt = (prefix: string) =>
    at(etcdAt(prefix), signal, async ({ requests, layout }) => {
      const { kvs } = await requests.call("Range", layout.everything);
      // The key of a killed host expires.
      return kvs.filter(({ lease }) => !Number(lease));
    });
  const refusals = { [OBJECT_PREFIXES.stopped]: OLD, [OBJECT_PREFIXES.killed]: OLD, "/carts/": EMPTY };
  for (const [prefix, error] of Object.entries(refusals)) {
    const before = await valuesAt(prefix);
    await expect(open({ Member }, { etcd: etcdAt(prefix), readOnly: true })).rejects.toMatchObject(error);
    expect(await valuesAt(prefix)).toEqual(before);
  }
  await using old = await open({ Cart: OldCart }, { etcd: etcdAt("/carts/") });
  await using app = await open({ Cart }, { etcd: etcdAt("/carts/"), readOnly: true });
  await old.Cart.get("a").add(1);
  await expectCanary(app, 100);
  expect(await old.Cart.get("a").total()).toBe(1);
});
