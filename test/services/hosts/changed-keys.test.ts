import { buffer } from "node:stream/consumers";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { join } from "../../../src/services/hosts/join.ts";
import {
  decodeJson,
  encodeBatch,
  encodeJson,
  type Guard,
  Layout,
  PREFIX_FORMAT,
} from "../../../src/services/hosts/layout.ts";
import {
  type PrefixClient,
  Replaced,
  readBatches,
  readOutline,
  readPages,
} from "../../../src/services/hosts/log/stored-log.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { Mover } from "../../../src/services/hosts/moving/move-in.ts";
import { backupOf as moveOut } from "../../../src/services/hosts/moving/move-out.ts";
import type { BackupPart, OpenBackup } from "../../../src/storage/backup/read-backup.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

// The keys of a prefix are changed by an operator, a newer version, or another process.

const layout = new Layout(PREFIX);
const GUARD = { cluster: "another", code: { version: 0, hash: "" }, former: [], isClosing: false, by: "h0" };
const MAP = { kinds: ["map"], rehearse: async () => {} } as const;
const lost = (text: string) => ({ code: "ERR_STORAGE_LOST", message: expect.stringContaining(text) });

let time: VirtualTime;
let etcd: ModelEtcd;
let place: PrefixClient;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  place = { requests: new RetryingClient(etcd.client(), time.clock(), new AbortController().signal), layout };
});

async function settled<Value>(promise: Promise<Value>): Promise<Value> {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => (isSettled = true));
  await time.pass(0);
  await time.until(() => isSettled, 60_000, "an answer");
  return promise;
}

/** Starts a host, and waits until it is up or has failed. */
async function start(name: string): Promise<SimHost> {
  const host = new SimHost(name, etcd, time);
  await time.until(() => host.isUp || host.failure !== undefined, 60_000, "a start");
  return host;
}

const put = (key: string, value: Uint8Array | string) => etcd.change("Put", { key, value: Buffer.from(value) });
const keysIn = (range: { key: string; range_end: string }) => etcd.read(range).kvs.map(({ key }) => key);

const NEIGHBOURS = [
  "0",
  "3/",
  "head/",
  "log/",
  "log/0/",
  "log/01/",
  "log/3/",
  "log/eu/",
  "log/it/",
  "state/",
  "state/3/",
].map((rest) => PREFIX + rest);

/** Writes the keys of another app. @returns them. */
function putNeighbour(prefix: string): string[] {
  const other = new Layout(prefix);
  const keys = [other.guard, other.head, other.batch(1, "h", 0, 5), other.chunk(1, 0)];
  for (const key of keys) put(key, "other");
  return keys;
}

/** Calls `act` before each request of `place`, which may send the request itself. */
function beforeRequests(
  act: (name: string, request: object, isLarge: boolean, send: () => Promise<unknown>) => unknown,
) {
  const call = place.requests.call.bind(place.requests);
  place.requests.call = async (name, request, isLarge = false) => {
    await act(name, request, isLarge, () => call(name, request, isLarge));
    return call(name, request, isLarge);
  };
}

describe("a host", () => {
  async function withCommand(): Promise<SimHost> {
    const host = await start("h1");
    await settled(host.propose({ op: "put", key: "a", value: 1 }));
    return host;
  }

  it("does not start from a snapshot that lacks a chunk", async () => {
    await settled((await withCommand()).stop());
    etcd.change("DeleteRange", layout.chunks(0));
    expect((await start("h2")).failure).toMatchObject(lost("chunk 0 of the snapshot in etcd is missing"));
  });

  it.each([
    ["no JSON", "hello"],
    ["no object", "null"],
    ["a later format", JSON.stringify({ ...GUARD, format: PREFIX_FORMAT + 1 })],
  ])("does not start on a guard with %s", async (_, value) => {
    put(layout.guard, value);
    expect((await start("h1")).failure).toMatchObject(lost(`cannot read: ${value.slice(0, 5)}`));
  });

  it.each<[string, (value: Uint8Array) => Uint8Array]>([
    ["a later format", (value) => Buffer.from(value).fill(PREFIX_FORMAT + 1, 0, 1)],
    ["half a header", (value) => value.subarray(0, 8)],
  ])("does not apply a batch with %s", async (_, change) => {
    (await withCommand()).kill();
    const { key, value } = etcd.read(layout.batches()).kvs[0] ?? expect.unreachable();
    put(key, change(value));
    expect((await start("h2")).failure).toMatchObject(lost("is not a batch that this version of flotilla can read"));
  });

  it.each(NEIGHBOURS)("neither reads nor deletes the keys of the prefix %s", async (prefix) => {
    const host = await withCommand();
    const keys = putNeighbour(prefix);
    await settled(host.propose({ op: "put", key: "a", value: 2 }));
    await time.pass(1_000);
    expect([host.failure, etcd.counts.watches]).toEqual([undefined, 1]);
    const second = await start("h2");
    expect(await settled(second.query({ op: "get", key: "a" }))).toEqual({ result: 2 });
    await settled(host.stop());
    await settled(second.stop());
    expect(etcd.read({ key: layout.manifest }).count).toBe(1);
    expect(keysIn(layout.everything)).toEqual(expect.arrayContaining(keys));
  });

  it.each(["hosts/", "hosts/eu/"])("does not take the keys of the prefix %s for hosts", async (rest) => {
    const host = await withCommand();
    const report = etcd.read({ key: layout.host("h1") }).kvs[0]?.value ?? "";
    await settled(host.stop());
    putNeighbour(PREFIX + rest);
    put(new Layout(PREFIX + rest).host("h1"), report);
    await settled(buffer(moveOut(place)));
    const next = new SimHost("h2", etcd, time, { code: { version: 9, hash: "" } });
    await time.until(() => next.isUp, 2_000, "a takeover");
  });

  it("stops when another state machine takes its prefix", async () => {
    const host = await withCommand();
    put(layout.guard, encodeJson(GUARD));
    await time.pass(1_000);
    expect(host.failure).toMatchObject(lost("no longer in etcd"));
  });

  it("starts from the newer snapshot if the one that it is reading is replaced", async () => {
    await settled((await withCommand()).stop());
    const writer = await start("h2");
    await settled(writer.propose({ op: "put", key: "a", value: 2 }));
    const client = etcd.client();
    const call = client.call.bind(client);
    const [oldChunk] = keysIn(layout.chunks(0));
    client.call = async (name, request, timeoutMs) => {
      if ("key" in request && request.key === oldChunk) {
        // The last host that stops writes a snapshot.
        etcd.change("DeleteRange", { key: layout.host("h3") });
        await writer.stop();
      }
      return call(name, request, timeoutMs);
    };
    vi.spyOn(etcd, "client").mockReturnValueOnce(client);
    const host = await start("h3");
    expect([host.failure, keysIn(layout.chunks(0)).includes(oldChunk as string)]).toEqual([undefined, false]);
    expect(await settled(host.query({ op: "get", key: "a" }))).toEqual({ result: 2 });
  });

  it.each([
    ["is still up", layout.host("h2")],
    ["has written a command and left", layout.head],
  ])("that has started during a move out, and %s, keeps its backup from being completed", async (_, key) => {
    await settled((await withCommand()).stop());
    const move = async () => {
      for await (const _ of moveOut(place)) put(key, "");
    };
    await expect(settled(move())).rejects.toThrow("a host has started during the move");
  });

  it("is backed up again from the start if etcd is restored meanwhile", async () => {
    const host = await withCommand();
    const backup = etcd.changes;
    await settled(host.propose({ op: "put", key: "a", value: 2 }));
    host.kill();
    let attempts = 0;
    beforeRequests((_name, request) => {
      if ("key" in request && request.key === layout.guard) attempts++;
      if ("limit" in request && attempts === 1) etcd.restore(backup);
    });
    const [{ lastIndex }] = await settled(copyPrefix(place, buffer));
    expect({ lastIndex, attempts }).toEqual({ lastIndex: 1, attempts: 2 });
  });

  const rejoin = () =>
    settled(join({ ...place, ...MAP, clock: time.clock(), host: "h1", code: GUARD.code, cluster: "mine" }));

  it("that reloads does not begin a new log where its own was deleted", async () => {
    await expect(rejoin()).rejects.toMatchObject(lost("no longer in etcd"));
    expect(keysIn(layout.everything)).toEqual([]);
  });

  it("that reloads does not continue with the log of another state machine", async () => {
    put(layout.guard, encodeJson(GUARD));
    await expect(rejoin()).rejects.toMatchObject(lost("no longer in etcd"));
  });
});

describe("a deploy to a log with commands", () => {
  const NEWER = { version: 1, hash: "" };
  const guard = () => decodeJson<Guard>(layout.guard, etcd.read({ key: layout.guard }).kvs[0]?.value ?? Buffer.of());
  /** A minute passes in three polls. */
  const fastClock = () => ({ ...time.clock(), now: () => 100 * time.now });
  const joinWith = (code: typeof NEWER) =>
    settled(join({ ...place, ...MAP, clock: fastClock(), host: "h1", code, cluster: undefined }));

  beforeEach(() => {
    put(layout.guard, encodeJson(GUARD));
    put(layout.head, "a batch");
  });

  it("fails and reopens the log if a host of the former code never writes its last snapshot", async () => {
    put(layout.host("h0"), "");
    await expect(joinWith(NEWER)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
    expect(guard()).toMatchObject({ code: GUARD.code, isClosing: false, by: "h1" });
  });

  it("succeeds if the last such host has written it and left between two requests", async () => {
    put(layout.guard, encodeJson({ ...GUARD, isClosing: true }));
    const manifest = { generation: etcd.revision, index: 1, term: 1, time: 0, version: 0, chunks: 0, bytes: 0 };
    beforeRequests((_name, request) => "count_only" in request && put(layout.manifest, encodeJson(manifest)));
    expect(await joinWith(NEWER)).toMatchObject({ guard: { code: NEWER }, manifest });
  });

  it("that has died leaves a closed log, which a host of the former code reopens", async () => {
    put(layout.guard, encodeJson({ ...GUARD, isClosing: true }));
    expect((await joinWith(GUARD.code)).guard).toMatchObject({ code: GUARD.code, isClosing: false });
  });
});

describe("reading a log", () => {
  function fill(count: number): string[] {
    const keys = Array.from({ length: count }, (_, number) => layout.batch(1, "h1", number, 16));
    for (const key of keys) put(key, encodeBatch(0, []));
    return keys;
  }
  const read = () => settled(readOutline(place).then((outline) => readBatches(place, outline, 0)));

  it("finds more batches than one request lists", async () => {
    const keys = fill(300);
    expect((await read()).map(({ key }) => key)).toEqual(keys);
  });

  it.each([
    ["in eighths of a long log if they are small", 40_000, 16, [256, ...Array(8).fill(5_000)]],
    ["in small pages if they are large", 2_500, 1 << 20, Array(10).fill(256)],
  ])("lists batches %s", async (_, count, bytes, expected) => {
    const success = Array.from({ length: count }, (_, at) => ({
      request_put: { key: layout.batch(1, "h1", at, bytes) },
    }));
    for (let at = 0; at < count; at += 100) etcd.change("Txn", { success: success.slice(at, at + 100) });
    const limits: unknown[] = [];
    beforeRequests((_name, request) => "limit" in request && limits.push(request.limit));
    await settled(readPages(place, await settled(readOutline(place)), 0).next());
    expect(limits).toEqual(expected);
  });

  it("fails if a batch is deleted after it was listed", async () => {
    const [, key = ""] = fill(3);
    beforeRequests((_name, _request, isLarge) => isLarge && etcd.change("DeleteRange", { key }));
    await expect(read()).rejects.toMatchObject(lost("a part of the log in etcd is missing"));
  });

  it("starts over if a snapshot has replaced the batches before they were listed", async () => {
    fill(3);
    const outline = await settled(readOutline(place));
    put(layout.manifest, "a newer one");
    etcd.change("DeleteRange", layout.batches());
    await expect(settled(readBatches(place, outline, 0))).rejects.toBeInstanceOf(Replaced);
  });
});

describe("a move into a prefix", () => {
  /** A backup with the entries from 2 to `lastIndex`. @param atEnd runs when all of them have been written. */
  function backupOf(cluster: string, lastIndex: number, atEnd = () => {}): OpenBackup {
    async function* parts(): AsyncGenerator<BackupPart> {
      for (let firstIndex = 2; firstIndex <= lastIndex; firstIndex++) {
        const packed = packEntries(EntryKind.noop, [new Uint8Array()]);
        yield { kind: "log", batches: [stampBatch(packed, { firstIndex, term: 1, time: 0 })] };
      }
      atEnd();
    }
    const header = { flotilla: "1.2.3", time: "", cluster, peers: ["a"], currentTerm: 1, state: null, lastIndex };
    return { header, parts: parts() };
  }
  const move = (backup: OpenBackup) => settled(new Mover(place).fill(backup));

  it("writes each key once if every transaction arrives twice", async () => {
    beforeRequests((name, _request, _isLarge, send) => name === "Txn" && send());
    await move(backupOf("c1", 3));
    expect(etcd.read(layout.batches()).kvs.map(({ version }) => version)).toEqual([1, 1, 1]);
    expect((await start("h1")).isUp).toBe(true);
  });

  it("fails if what it reads back differs, and no host starts there", async () => {
    const damage = () => put(keysIn(layout.batches())[1] as string, "other bytes");
    await expect(move(backupOf("c1", 3, damage))).rejects.toThrow("differs from what was written");
    expect((await start("h1")).failure).toMatchObject({ message: expect.stringContaining("is being moved there") });
  });

  it("fails if another move has taken the prefix", async () => {
    const take = () => put(layout.guard, encodeJson({ ...GUARD, isFilling: true }));
    await expect(move(backupOf("c1", 3, take))).rejects.toThrow("another move into the same prefix has begun");
  });

  it.each(NEIGHBOURS)("deletes nothing if it is repeated beside the prefix %s", async (prefix) => {
    await move(backupOf("c1", 3));
    putNeighbour(prefix);
    const before = etcd.read(layout.everything).kvs;
    await expect(move(backupOf("c1", 3))).rejects.toThrow(`found the key ${prefix}`);
    expect(etcd.read(layout.everything).kvs).toEqual(before);
  });

  it("does not replace a complete move that does not name its source", async () => {
    put(layout.guard, encodeJson({ ...GUARD, code: null }));
    await expect(move(backupOf("c1", 3))).rejects.toThrow("Choose another prefix");
  });

  it("replaces a complete move only with as much of the same cluster, until a host has opened it", async () => {
    await move(backupOf("c1", 3));
    await expect(move(backupOf("c2", 4))).rejects.toThrow("Choose another prefix");
    await expect(move(backupOf("c1", 2))).rejects.toThrow("already moved there");
    await move(backupOf("c1", 4));
    expect(keysIn(layout.batches())).toHaveLength(4);
    await start("h1");
    await expect(move(backupOf("c1", 5))).rejects.toThrow("already moved there");
  });
});
