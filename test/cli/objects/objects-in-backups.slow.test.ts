import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { open, restore, schedule } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { command } from "../../built/command.ts";
import { unpackAside } from "../../compatibility/open-states.ts";
import { partsIn } from "../../compatibility/shop.ts";

class Product {
  static indexes = { byPrice: ["cents"] } as const;
  cents = 0;

  setPrice(cents: number) {
    this.cents = cents;
  }

  reviewAt(time: number) {
    schedule(this, "price", { at: time });
  }

  price() {
    return this.cents;
  }
}

const PATIENT = { timeoutMs: 60_000 };

/** Has `data`, its `backup`, and `tmp`, which is the commands' temporary folder. */
let root: string;
let backup: Buffer;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-backup-test-"));
  mkdirSync(join(root, "tmp"));
  await using app = await open({ Product }, { directory: join(root, "data"), peers: ["only"] });
  await app.Product.get("bolt", PATIENT).setPrice(250);
  await app.supervisor.backup(join(root, "backup"));
  backup = readFileSync(join(root, "backup"));
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

function start(...args: string[]) {
  const options = {
    cwd: root,
    env: { ...process.env, TMPDIR: join(root, "tmp"), NODE_DISABLE_COMPILE_CACHE: "1" },
    encoding: "latin1",
  } as const;
  const output = { out: "", err: "" };
  const child = execFile(process.execPath, [command(), ...args], options, (_, out, err) =>
    Object.assign(output, { out, err }),
  );
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = once(child, "close").then(([code]) => {
    expect(readdirSync(join(root, "tmp"))).toEqual([]);
    return { code, ...output };
  });
  return { child, ended };
}

const flotilla = (...args: string[]) => start(...args).ended;

describe("flotilla objects with a backup", () => {
  test("shows what the directory does", async () => {
    expect((await flotilla("objects", "backup")).out).toMatch(/Product +1 /);
    expect((await flotilla("objects", "backup", "Product", "--index", "byPrice")).out).toBe('bolt\t{"cents":250}\n');
    const { out } = await flotilla("objects", "backup", "--export", "-");
    expect(out).toContain('"peers":["only"]');
    expect(out).toBe((await flotilla("objects", "data", "--export", "-")).out);
  });

  test("counts overdue work up to the time of the backup", async () => {
    await using app = await open({ Product }, { peers: 1, runTimers: false });
    await app.Product.get("bolt", PATIENT).reviewAt(Date.now() - 1_000);
    await app.supervisor.backup(join(root, "late"));
    const overdue = async () => JSON.parse((await flotilla("objects", "late", "--json")).out).overdue;
    const first = await overdue();
    expect(first).toMatchObject([{ class: "Product", count: 1 }]);
    expect(await overdue()).toEqual(first);
  });

  test("reads stdin, and a backup of an earlier version", async () => {
    const { child, ended } = start("objects", "-", "Member");
    child.stdin?.end(readFileSync(partsIn(unpackAside("roster.efff7d5.tar.br")).backup));
    expect(await ended).toMatchObject({ code: 0, out: expect.stringContaining("ada\n") });
  });

  test.each([
    ["truncated", () => backup.subarray(0, -20)],
    ["fails its checksum", () => backup.map((byte, at) => (at === backup.length - 20 ? byte ^ 1 : byte))],
    ["compressed with gzip", () => gzipSync(backup)],
    ["--import", () => '{"type":"export"}\n'],
  ])("names the cause: %s", async (cause, content) => {
    writeFileSync(join(root, "bad"), content());
    expect(await flotilla("objects", "bad")).toEqual({ code: 1, out: "", err: expect.stringContaining(cause) });
  });

  test("removes its copy after Ctrl-C", async () => {
    const { child, ended } = start("objects", "-");
    child.stdin?.write(backup.subarray(0, -20));
    const files = () => readdirSync(join(root, "tmp"), { recursive: true }).join();
    await expect.poll(files, { timeout: 60_000 }).toContain("data.mdb");
    child.kill("SIGINT");
    expect((await ended).code).toBe(130);
  });
});

test.each([
  ["backup backup copy", 1, "not a cluster's directory, but a file"],
  ["objects backup/none", 1, "backup/none does not exist"],
  ["objects backup --import none", 2, "backup is a file"],
  ["backup s3://bucket/shop copy", 2, "s3://bucket/shop is an archive"],
  ["backup data s3://bucket/copy", 2, "expected a file, got a URL"],
  ["backup data copy --prefix shop/", 2, "--etcd is missing"],
])("flotilla %s says what is wrong with the path", async (line, code, message) => {
  expect(await flotilla(...line.split(" "))).toEqual({ code, out: "", err: expect.stringContaining(message) });
});

test("flotilla backup --etcd copies the objects of a running host, or says why it cannot", async () => {
  await using server = await startEtcd({ peers: 1 });
  const backUp = (prefix: string, file: string) =>
    flotilla("backup", "--etcd", String(server.hosts), "--prefix", prefix, file);
  const failure = (text: string) => ({ code: 1, out: "", err: expect.stringContaining(text) });
  {
    const etcd = { hosts: server.hosts, prefix: "shop/" };
    await using app = await open({ Product }, { etcd });
    await app.Product.get("nut", PATIENT).setPrice(3);
    expect(await backUp("shop/", "hosts")).toMatchObject({ code: 0, out: "" });
  }
  expect((await flotilla("objects", "hosts", "Product", "nut")).out).toContain("{ cents: 3 }");
  expect(await backUp("shop/", "hosts")).toEqual(failure("already exists"));

  // That backup has only a log, which must show its format.
  await restore(join(root, "hosts"), join(root, "canary"), { peers: 1 });
  await using canary = await open({ Product }, { directory: join(root, "canary"), peers: 1, readOnly: true });
  expect(await canary.Product.get("nut", PATIENT).price()).toBe(3);

  // The host has left a snapshot.
  writeFileSync(join(root, "piped"), (await backUp("shop/", "-")).out, "latin1");
  await restore(join(root, "piped"), join(root, "restored"), { peers: 1 });
  await using copy = await open({ Product }, { directory: join(root, "restored"), peers: 1 });
  expect(await copy.Product.get("nut", PATIENT).price()).toBe(3);

  expect(await backUp("shop", "never")).toEqual(failure('no state machine has the prefix "shop"'));
  await server.stop();
  expect(await backUp("shop/", "never")).toEqual(failure("no member of etcd answers"));
  expect(readdirSync(root).filter((name) => name.startsWith("never"))).toEqual([]);
});
