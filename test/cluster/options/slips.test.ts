import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { backup, invertChanges, open, replicate, restore, Supervisor } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";

// The ordinary mistakes of a JavaScript caller. Each is refused in words that name it.

class Item {
  static indexes = { byCount: ["count"] } as const;
  count = 0;
  add() {
    return ++this.count;
  }
}

const slip = (value: unknown) => value as never;
const openItems = () => openInMemory({ Item });
const controller = new AbortController();
let folder: string;
let cluster: Supervisor;
let kv: KvClient;
let app: Awaited<ReturnType<typeof openItems>>;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "slips-"));
  cluster = await Supervisor.start({ peers: 1 });
  kv = new KvClient(cluster);
  app = await openItems();
  await kv.put("k", 0);
});
afterAll(async () => {
  await Promise.all([cluster.stop(), app.stop()]);
  rmSync(folder, { recursive: true });
});

test("the index that map passes is refused like any other number", async () => {
  const methods = [kv.get.bind(kv), kv.delete.bind(kv), app.Item.exists.bind(app.Item)];
  for (const method of methods)
    await expect(["k"].map(slip(method))[0]).rejects.toThrow(/expected an object with .*, got 0$/);
  expect(await kv.get("k")).toMatchObject({ value: 0 });
});

test("an option that is undefined has its default", async () => {
  expect(await kv.get("k", slip({ timeoutMs: undefined, signal: undefined }))).toMatchObject({ value: 0 });
});

test.each<[string, () => unknown]>([
  ["await Supervisor.start", () => Reflect.construct(Supervisor, [{ peers: 1 }])],
  ["KvClient: cluster: expected", () => new KvClient(slip(Promise.resolve(cluster)))],
  [
    "put: timeoutMs: expected a number of milliseconds, 0 or more, got '5'",
    () => kv.put("k", 1, slip({ timeoutMs: "5" })),
  ],
  ["get: consistency: expected", () => kv.get("k", slip({ consistency: "locl" }))],
  ["propose: timeoutMs: expected", () => cluster.propose(1, { timeoutMs: Number.NaN })],
  ["query: minIndex: expected", () => cluster.query(1, slip({ minIndex: Promise.resolve(1) }))],
  ["events: maxUnread: expected", () => cluster.events({ maxUnread: 0 })],
  ["purge: onProgress: expected", () => cluster.purge(slip({ onProgress: true }))],
  ["signal: expected an AbortSignal, got AbortController", () => backup(folder, folder, slip({ signal: controller }))],
  ["restore: signal: expected", () => restore(folder, folder, slip({ signal: controller }))],
  ["restore: takeOver: expected", () => restore(folder, folder, slip({ takeOver: "false" }))],
  ["find: reverse: expected", () => app.Item.find("byCount", slip({ reverse: "false" }))],
  ["list: limit: expected", () => app.Item.list(slip({ limit: "5" }))],
  ["storeResult: expected", () => app.Item.get("a", slip({ storeResult: "false" })).add()],
  ["enqueue: options: expected an object with", () => app.enqueue(slip("q"), slip(1), slip(new Date()))],
  ["filter.state: expected", () => app.countTasks(slip({ state: "faild" }))],
  ["timer: expected { class, id, key }", () => app.cancelTimer(slip("key"))],
  ["timer: expected { class, id, key }", () => app.retryTimer(slip(undefined))],
  ["invertChanges: changes: expected an array", () => invertChanges(slip({ changes: [] }))],
  ["put: options: expected an object with timeoutMs, signal, ttlMs, version, got 0", () => kv.put("k", 1, slip(0))],
  ["delete: options: expected an object with", () => kv.delete("other", slip(true))],
  ["version, got 1", () => kv.delete("k", slip(1))],
  ["events: options: expected an object with", () => app.Item.events("a", slip(0))],
  ["get: options: expected an object with", () => kv.get("k", slip(5_000))],
  [
    "append: options: expected an object with timeoutMs, signal, ttlMs, got",
    () => kv.append("t", "x", slip(controller.signal)),
  ],
  ["backup: options: expected an object with", () => cluster.backup(join(folder, "new"), slip(true))],
  ["leader: signal: expected", () => cluster.leader(slip({ signal: controller }))],
  ["queues: signal: expected", () => app.queues(slip({ signal: controller }))],
  ["count: consistency: expected", () => app.Item.count("byCount", slip({ consistency: null }))],
  ["put: lifetime: no such option", () => kv.put("k", 1, slip({ lifetime: 100 }))],
  ["range: expected an object with prefix, from, to, pageSize, got 'cart/'", () => kv.scan(slip("cart/")).next()],
  ["propose: signal: expected an AbortSignal, got null", () => cluster.propose(1, slip({ signal: null }))],
  ["leader: timeoutMs: expected", () => cluster.leader(slip({ timeoutMs: "5" }))],
  ["machine: no such option", () => open({ Item }, slip({ machine: "./machine.js" }))],
  ["machine: no such option", () => replicate(class {}, slip({ machine: "./machine.js" }))],
  ["maxCommandBytes: no such option", () => startEtcd(slip({ maxCommandBytes: 1 << 20 }))],
  [
    "limits.maxTxnOps: expected a number of at least 0, got null",
    () => startEtcd(slip({ limits: { maxTxnOps: null } })),
  ],
  ["port: expected", () => startEtcd(slip({ port: "0" }))],
  ["tls: expected", () => startEtcd(slip({ tls: false }))],
])("refuses with: %s", async (text, call) => {
  await expect(async () => call()).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining(text),
  });
});

test("a promise in place of a peer is named", async () => {
  await expect(cluster.faults.isolate(slip(cluster.leader()))).rejects.toThrow("await it");
});

test("overwrite as text is refused, and the file stays", async () => {
  const file = join(folder, "monday");
  writeFileSync(file, "earlier");
  for (const overwrite of ["false", "true"])
    await expect(cluster.backup(file, slip({ overwrite }))).rejects.toThrow("overwrite: expected true or false");
  expect(readFileSync(file, "utf8")).toBe("earlier");
});
