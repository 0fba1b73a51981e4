import { execFile } from "node:child_process";
import { scryptSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, Socket } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { otherLoopback } from "../../../src/services/etcd/addresses.ts";
import { type StartOptions, startEtcd } from "../../../src/services/etcd/index.ts";
import { decode, encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { AUTH_WAS_ENABLED } from "../../../src/services/etcd/snapshot/etcd-layout.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";
import { isSoak } from "../../built/seed.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { EtcdClient } from "./client.ts";
import { boltFile, keyAt } from "./snapshot/bolt-files.ts";

useReusedThreads();

async function start(options: StartOptions = {}) {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (line: string) => void warnings.push(line), error() {} };
  const etcd = await startEtcd({ peers: 1, durability: "process", logger, ...options });
  const url = etcd.hosts[0] ?? "";
  const client = new EtcdClient(url);
  onTestFinished(async () => {
    client.close();
    await etcd.stop();
  });
  const post = (path: string, body: object = {}, headers = {}) =>
    fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(body), headers });
  const call = async (...request: Parameters<typeof post>) => JSON.parse(await (await post(...request)).text());
  const save = async (headers = {}) => {
    const lines = (await (await post("maintenance/snapshot", {}, headers)).text()).trim().split("\n");
    const file = join(temporaryFolder(), "keys.db");
    writeFileSync(file, Buffer.concat(lines.map((line) => Buffer.from(JSON.parse(line).result.blob, "base64"))));
    return file;
  };
  return { etcd, url, client, post, call, save, warnings };
}

async function restore(file: string): Promise<string> {
  const args = [command(), "restore", file, join(temporaryFolder(), "data")];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  return stdout + stderr;
}

describe("a snapshot", () => {
  test("has the lease of every key, while leases come and go", async () => {
    const { client, save } = await start();
    await Promise.all(Array.from({ length: 2_000 }, () => client.call("Lease", "LeaseGrant", { TTL: 600 })));
    let isOver = false;
    let lastID = 0;
    const churn = async (_: unknown, worker: number) => {
      while (!isOver) {
        const ID = ++lastID;
        await client.call("Lease", "LeaseGrant", { ID, TTL: 600 });
        await client.put(`lock/${worker}`, "", { lease: ID });
        await client.call("Lease", "LeaseRevoke", { ID });
      }
    };
    const workers = Array.from({ length: 8 }, churn);
    const files = [await save(), await save(), await save(), await save()];
    isOver = true;
    await Promise.all(workers);
    for (const file of files) expect(await restore(file)).not.toContain("lacks the lease");
  });

  test("whose keys lack their lease is imported with a warning", async () => {
    const leased = (revision: number, key: string) =>
      [keyAt(revision), encode("KeyValue", { key, mod_revision: revision, version: 1, lease: 7n })] as const;
    const deletion = [keyAt(4, true), encode("KeyValue", { key: "gone" })] as const;
    const snapshot = await boltFile({ key: [leased(2, "left"), leased(3, "gone"), deletion], meta: [] });
    const { client, warnings } = await start({ snapshot });
    expect(warnings.join()).toContain('lacks the lease of 1 of its keys, such as "left".');
    expect(await client.get("left")).toHaveLength(1);
    expect(await restore(snapshot)).toMatch(/authentication is off.*lacks the lease/s);
  });

  test("is refused while root has a scrypt hash, and keeps authentication on once that is replaced", async () => {
    const { etcd, post, call, save, warnings } = await start();
    const salt = Buffer.alloc(16, 1);
    const hashedPassword = Buffer.concat([salt, scryptSync("secret", salt, 32)]).toString("hex");
    for (const name of ["root", "ann"]) {
      await etcd.supervisor.propose(["UserAdd", encode("AuthUserAddRequest", { name, hashedPassword }), null]);
    }
    await call("auth/user/grant", { user: "root", role: "root" });
    expect(await restore(await save())).toContain("authentication is off");
    await call("auth/enable");
    const login = { name: "root", password: "secret" };
    const asRoot = async () => ({ authorization: (await call("auth/authenticate", login)).token });
    expect(await (await post("maintenance/snapshot", {}, await asRoot())).text()).toContain("etcdctl user passwd root");
    await call("auth/user/changepw", login, await asRoot());
    warnings.length = 0;
    const snapshot = await save(await asRoot());
    expect(warnings.join()).toContain("etcdctl user passwd ann");
    const restored = await start({ snapshot });
    expect(await restored.call("kv/range", { key: "YQ==" })).toHaveProperty("error");
    for (const name of ["root", "ann"]) {
      expect(await restored.call("auth/authenticate", { ...login, name })).toHaveProperty("token");
    }
  });

  test("of an earlier version has authentication on by its mark", async () => {
    const auth = [[Buffer.from(AUTH_WAS_ENABLED), Buffer.of(1)] as const];
    expect(await restore(await boltFile({ auth, key: [], meta: [] }))).toContain("authentication is on");
  });

  test("of a real etcd has authentication off, although it has kept flotilla's mark", async () => {
    const auth = [[Buffer.from(AUTH_WAS_ENABLED), Buffer.of(1)] as const];
    const members = [[Buffer.from("8e9e05c52164694d"), Buffer.from("{}")] as const];
    expect(await restore(await boltFile({ auth, key: [], members, meta: [] }))).toContain("authentication is off");
  });
});

describe("a watch", () => {
  test("gets no progress notification below an event, under steady puts", async () => {
    const { client } = await start();
    const stream = client.stream("Watch", "Watch");
    stream.send({ create_request: { key: Buffer.from("k") } });
    await stream.next();
    let isOver = false;
    const writers = Array.from({ length: 8 }, async () => {
      while (!isOver) await client.put("k", "");
    });
    let latest = 0;
    for (let request = 0; request < (isSoak() ? 500 : 125); request++) {
      stream.send({ progress_request: {} });
      let response = await stream.next();
      for (; response.events.length > 0; response = await stream.next()) {
        latest = Number(response.events.at(-1).kv.mod_revision);
      }
      expect(Number(response.header.revision)).toBeGreaterThanOrEqual(latest);
    }
    isOver = true;
    await Promise.all(writers);
  });

  test("over JSON gets each message as one chunk, with all 64 bits of its id", async () => {
    const { url, client } = await start();
    await client.put("k", "x".repeat(300_000));
    const watch_id = "1799097918123456789";
    const body = JSON.stringify({ create_request: { key: "aw==", start_revision: 1, watch_id } });
    const socket = connect(Number(new URL(url).port), "127.0.0.1").setEncoding("latin1");
    onTestFinished(() => void socket.destroy());
    socket.write(`POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    let text = "";
    while (!(text.includes("events") && text.endsWith("}\n\r\n"))) text += await once(socket, "data");
    const chunks = text
      .slice(text.indexOf("\r\n\r\n") + 4)
      .split("\r\n")
      .filter((_, at) => at % 2 === 1);
    expect(chunks.map((chunk) => JSON.parse(chunk).result.watch_id)).toEqual([watch_id, watch_id]);
  });
});

test("a Lock that is given up at a partitioned member releases its place before the partition heals", async () => {
  const { etcd } = await start({ peers: 3 });
  const leader = await etcd.leader();
  const follower = etcd.supervisor.peers.find((peer) => peer.id !== leader.id) ?? leader;
  const post = (peer: typeof leader, path: string, body: object, signal: AbortSignal | null = null) =>
    fetch(`${etcd.host(peer)}/v3/${path}`, { method: "POST", body: JSON.stringify(body), signal });
  const range = { key: btoa("l/"), range_end: btoa("l0"), count_only: true };
  const places = async () => JSON.parse(await (await post(leader, "kv/range", range)).text()).count;
  await post(leader, "lock/lock", { name: btoa("l") });
  const { ID: lease } = JSON.parse(await (await post(leader, "lease/grant", { TTL: 600 })).text());
  const waiter = new AbortController();
  const waiting = post(follower, "lock/lock", { name: btoa("l"), lease }, waiter.signal);
  await expect.poll(places).toBe("2");
  await etcd.faults.isolate(follower);
  waiter.abort();
  await expect(waiting).rejects.toThrow();
  await expect.poll(places).toBe("1");
});

test("a revision beyond 2^53 is clamped, and stays positive when it is encoded again", () => {
  const largest = Buffer.concat([Buffer.of(8), Buffer.alloc(8, 0xff), Buffer.of(0x7f)]);
  const request = decode("CompactionRequest", largest);
  expect(decode("CompactionRequest", encode("CompactionRequest", request)).revision).toBe(Number.MAX_SAFE_INTEGER);
});

test("an empty store has a size, and its connections have TCP keepalive", async () => {
  const keepAlive = vi.spyOn(Socket.prototype, "setKeepAlive");
  onTestFinished(() => keepAlive.mockRestore());
  const { call } = await start();
  expect(await call("maintenance/status")).toMatchObject({ dbSize: "4096", dbSizeInUse: "4096" });
  expect(keepAlive).toHaveBeenCalledWith(true, 30_000);
});

describe("localhost", async () => {
  const listen = async (host: string, port = 0) => {
    const server = createServer().listen({ host, port });
    await once(server, "listening");
    return server;
  };
  const hasBoth = await listen("::1").then(
    (server) => server.close() !== undefined,
    () => false,
  );

  test.each([
    [["localhost"], ["::1"], "127.0.0.1"],
    [["LocalHost"], ["127.0.0.1"], "::1"],
    [["localhost", "::1"], ["127.0.0.1", "::1"], undefined],
    [["localhost", "0.0.0.0"], ["::1", "0.0.0.0"], undefined],
    [["127.0.0.1"], ["127.0.0.1"], undefined],
  ])("%j, bound as %j, leaves out %s", (hosts, bound, other) => {
    expect(otherLoopback(hosts, bound)).toBe(other);
  });

  test("is served at each loopback address that the machine has", async () => {
    const { port } = new URL((await start({ host: "localhost" })).url);
    for (const host of hasBoth ? ["127.0.0.1", "[::1]"] : ["127.0.0.1"]) {
      expect((await fetch(`http://${host}:${port}/version`)).status).toBe(200);
    }
  });

  test.skipIf(!hasBoth)("leaves the other address to a metrics URL that lists it", async () => {
    const free = await listen("localhost");
    const { address, port } = free.address() as AddressInfo;
    await new Promise((resolve) => free.close(resolve));
    const metricsUrls = ["localhost", address === "::1" ? "127.0.0.1" : "[::1]"].map(
      (host) => `http://${host}:${port}`,
    );
    await start({ metricsUrls });
    for (const url of metricsUrls) expect((await fetch(`${url}/metrics`)).status).toBe(200);
  });

  test.skipIf(!hasBoth)("warns if the other address is in use", async () => {
    const first = await listen("localhost");
    const { address, port } = first.address() as AddressInfo;
    const other = await listen(address === "::1" ? "127.0.0.1" : "::1", port);
    onTestFinished(() => void other.close());
    await new Promise((resolve) => first.close(resolve));
    const emit = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => emit.mockRestore());
    await start({ host: "localhost", port });
    expect(emit).toHaveBeenCalledWith(expect.stringContaining("EADDRINUSE"));
  });
});
