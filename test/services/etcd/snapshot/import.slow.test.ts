import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { backup, Supervisor } from "../../../../src/index.ts";
import { etcdMachine, type StartOptions, startEtcd } from "../../../../src/services/etcd/index.ts";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import type { Entry } from "../../../../src/services/etcd/snapshot/bolt-format.ts";
import { freePorts, startProcess } from "../../../../src/tools/bench/harness/process.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { command } from "../../../built/command.ts";
import { published } from "../../../built/compiled.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { isInstalled } from "../../../fixtures/programs.ts";
import { EtcdClient, type Reply } from "../client.ts";
import { boltFile, keyAt, manyKeys, putAt, withHash } from "./bolt-files.ts";

useReusedThreads();

const run = promisify(execFile);
const hasPrograms = isInstalled("etcd", "etcdctl");
const ALL = { key: Buffer.of(0), range_end: Buffer.of(0) };

const flotilla = (...args: string[]) => run(process.execPath, [command(), ...args]);
const etcdctl = (host: string, ...args: string[]) =>
  run("etcdctl", args, { env: { ...process.env, ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: host } });

function connect(host: string): EtcdClient {
  const client = new EtcdClient(host);
  onTestFinished(() => client.close());
  return client;
}

async function start(options: StartOptions) {
  const etcd = await startEtcd(options);
  onTestFinished(() => etcd.stop());
  const [host = ""] = etcd.hosts;
  return { etcd, host, client: connect(host) };
}

async function startReal(data: string) {
  const [host = "", peers = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const urls = ["--listen-client-urls", host, "--advertise-client-urls", host, "--listen-peer-urls", peers];
  const flags = ["--data-dir", data, "--bcrypt-cost", "4", "--heartbeat-interval", "20", "--election-timeout", "200"];
  const real = startProcess("etcd", [...flags, ...urls], {
    cwd: dirname(data),
    env: { ETCD_UNSUPPORTED_ARCH: process.arch },
  });
  onTestFinished(() => real.stop());
  const health = () =>
    fetch(`${host}/version`).then(
      ({ ok }) => ok,
      () => false,
    );
  await expect.poll(health, { timeout: 30_000 }).toBe(true);
  return { real, host, client: connect(host) };
}

/** Gives a server a compacted history, leases, users and roles. @returns the revision of the compaction. */
async function fill(client: EtcdClient): Promise<number> {
  for (const ID of [7, -9]) await client.call("Lease", "LeaseGrant", { ID, TTL: 600 });
  await client.put("long", "x".repeat(50_000));
  await client.put("gone", "1");
  await client.call("KV", "DeleteRange", { key: Buffer.from("gone") });
  await client.put("leased", "1", { lease: 7 });
  const { revision } = (await client.put("empty", "")).header;
  await client.call("KV", "Compact", { revision, physical: true });
  await client.put("\u00ff\u0000", "1", { lease: -9 });
  for (let round = 0; round < 6; round++) {
    const put = (at: number) => ({
      key: Buffer.from(`k/${(round * 37 + at) % 150}`),
      value: Buffer.alloc(at * 5, round),
    });
    await client.call("KV", "Txn", { success: Array.from({ length: 100 }, (_, at) => ({ request_put: put(at) })) });
    await client.call("KV", "DeleteRange", {
      key: Buffer.from(`k/${round}`),
      range_end: Buffer.from(`k/${round + 1}`),
    });
  }
  const perm = { permType: "READ", key: Buffer.from("k/"), range_end: Buffer.from("k0") };
  await client.call("Auth", "RoleAdd", { name: "reader" });
  await client.call("Auth", "RoleGrantPermission", { name: "reader", perm });
  await client.call("Auth", "RoleAdd", { name: "root" });
  for (const [name, role] of Object.entries({ ann: "reader", root: "root" })) {
    await client.call("Auth", "UserAdd", { name, password: "secret" });
    await client.call("Auth", "UserGrantRole", { user: name, role });
  }
  return revision;
}

/** Everything that a client can learn from a server that was filled. */
async function contentOf(client: EtcdClient, compacted: number): Promise<unknown> {
  const ask = (service: string, method: string, request = {}) =>
    client.call(service, method, request).then(
      ({ header: _, TTL: __, ...rest }) => rest,
      ({ message }) => message,
    );
  const { revision } = (await client.call("KV", "Range", ALL)).header;
  const answers = [];
  for (let at = compacted - 1; at <= revision + 1; at++)
    answers.push(await ask("KV", "Range", { ...ALL, revision: at }));
  for (const ID of [7, -9]) answers.push(await ask("Lease", "LeaseTimeToLive", { ID, keys: true }));
  answers.push(await ask("Auth", "UserList"), await ask("Auth", "UserGet", { name: "ann" }));
  answers.push(await ask("Auth", "RoleList"), await ask("Auth", "RoleGet", { role: "reader" }));
  const watch = client.stream("Watch", "Watch");
  watch.send({ create_request: { ...ALL, start_revision: compacted + 1, prev_kv: true } });
  const events: Reply[] = [];
  while (events.at(-1)?.kv.mod_revision !== revision) events.push(...(await watch.next()).events);
  watch.end();
  return JSON.stringify({ revision, answers, events }).split("},{");
}

test.skipIf(!hasPrograms)(
  "a snapshot of etcd, its database, and a snapshot of those give what etcd gives",
  async () => {
    const folder = temporaryFolder();
    const [data = "", file = "", own = "", directory = ""] = ["data", "etcd.db", "own.db", "new"].map((name) =>
      join(folder, name),
    );
    const { real, host, client } = await startReal(data);
    const compacted = await fill(client);
    const expected = await contentOf(client, compacted);
    await etcdctl(host, "snapshot", "save", file);
    await real.stop();

    const imported = await start({ snapshot: file });
    for (const one of imported.etcd.hosts) expect(await contentOf(connect(one), compacted)).toEqual(expected);
    await etcdctl(imported.host, "snapshot", "save", own);
    expect(await contentOf((await start({ snapshot: own, peers: 1 })).client, compacted)).toEqual(expected);
    await flotilla("restore", join(data, "member/snap/db"), directory);
    expect(await contentOf((await start({ directory })).client, compacted)).toEqual(expected);

    const { revision } = (await imported.client.call("KV", "Range", ALL)).header;
    expect((await imported.client.call("Lease", "LeaseRevoke", { ID: 7 })).header.revision).toBe(revision + 1);
    expect(await imported.client.get("leased")).toEqual([]);
  },
);

test.skipIf(!hasPrograms)("auth stays enabled, and etcd's passwords survive the way here and back", async () => {
  const folder = temporaryFolder();
  const [data = "", file = "", own = "", back = ""] = ["data", "etcd.db", "own.db", "back"].map((name) =>
    join(folder, name),
  );
  const { real, host, client } = await startReal(data);
  await fill(client);
  await client.call("Auth", "AuthEnable");
  await etcdctl(host, "--user", "root:secret", "snapshot", "save", file);
  await real.stop();
  const imported = await start({ snapshot: file, peers: 1 });
  await expect(imported.client.get("long")).rejects.toThrow("user name is empty");
  await etcdctl(imported.host, "--user", "root:secret", "snapshot", "save", own);
  await etcdctl(host, "snapshot", "restore", own, "--data-dir", back);
  const returned = await startReal(back);
  await expect(returned.client.get("long")).rejects.toThrow("user name is empty");
  expect((await etcdctl(returned.host, "--user", "ann:secret", "get", "k/99")).stdout).toContain("k/99");
});

test.each(["", "member", "member/snap", "member/wal"])("etcd's directory is refused at ./%s", async (below) => {
  const data = join(temporaryFolder(), "etcd's data");
  for (const name of ["snap", "wal"]) mkdirSync(join(data, "member", name), { recursive: true });
  const file = await manyKeys(1);
  writeFileSync(join(data, "member/snap/db"), withHash(file).subarray(0, -32));
  const before = readdirSync(data, { recursive: true });
  const directory = join(data, below);
  const { message } = await startEtcd({ directory }).catch((error) => error);
  expect(message).toContain("etcdctl snapshot save");
  await expect(Supervisor.start({ directory, machine: etcdMachine })).rejects.toThrow(message);
  await expect(startEtcd({ snapshot: directory })).rejects.toThrow(message);
  await expect(flotilla("restore", file, directory)).rejects.toThrow(message);
  expect(readdirSync(data, { recursive: true })).toEqual(before);
  if (process.platform === "win32" || below !== "member") return;
  const [, advice] = /cleanly, `flotilla (.*)`/.exec(message) ?? [];
  await run("sh", ["-c", `"$0" "$1" ${advice}`, process.execPath, command()]);
  expect(await (await start({ directory: `${data}.flotilla` })).client.get("k0")).toHaveLength(1);
});

const compaction = (name: string, revision: number): Entry => [Buffer.from(`${name}CompactRev`), keyAt(revision)];

test("a compaction that was only scheduled is in force, and is finished by a defragmentation", async () => {
  const key = [putAt(2, "a", "x".repeat(5_000)), putAt(3, "a", "2", 2), putAt(4, "a", "3", 3)];
  const snapshot = await boltFile({ key, meta: [compaction("finished", 2), compaction("scheduled", 3)] });
  const { client } = await start({ snapshot, peers: 1 });
  await expect(client.get("a", { revision: 2 })).rejects.toThrow("compacted");
  expect(await client.get("a", { revision: 3 })).toEqual(["2"]);
  await client.call("Maintenance", "Defragment");
  expect((await client.call("Maintenance", "Status")).dbSize).toBeLessThan(5_000);
});

test.each<[string, Entry[], Entry[], number]>([
  ["an empty store", [], [], 2],
  ["a compacted deletion", [putAt(2, "a", "1")], [compaction("finished", 5), compaction("scheduled", 5)], 6],
  [
    "a deletion that etcd 3.6 keeps",
    [[keyAt(5, true), encode("KeyValue", { key: "b" })]],
    [compaction("finished", 5)],
    6,
  ],
  [
    "--bump-revision",
    [putAt(2, "a", "1"), [keyAt(2 ** 40), Buffer.of()]],
    [compaction("scheduled", 2 ** 40)],
    2 ** 40 + 1,
  ],
])("the revisions go on after %s", async (_, key, meta, next) => {
  const { client } = await start({ snapshot: await boltFile({ key, meta }), peers: 1 });
  expect((await client.put("c", "1")).header.revision).toBe(next);
});

test("a second start keeps the changes, and no other cluster is overwritten", async () => {
  const options = { snapshot: await manyKeys(1), directory: temporaryFolder(), peers: 1 };
  const first = await start(options);
  await first.client.put("k0", "changed");
  await first.etcd.stop();
  await expect(startEtcd({ ...options, snapshot: await manyKeys(2) })).rejects.toThrow("was not created from");
  await expect(flotilla("restore", options.snapshot, options.directory)).rejects.toThrow("is not empty");
  expect(await (await start(options)).client.get("k0")).toEqual(["changed"]);
  const copy = join(temporaryFolder(), "backup");
  await backup(options.directory, copy);
  expect(await (await start({ snapshot: copy, peers: 1 })).client.get("k0")).toEqual(["changed"]);
});

test("neither a failed import nor a stopped cluster leaves temporary files", async () => {
  const good = await manyKeys(1);
  const bad = await boltFile({ key: [putAt(2, "a", "x".repeat(2 << 20)), [keyAt(3), Buffer.of(10, 99)]], meta: [] });
  const [folder, directory] = [temporaryFolder(), temporaryFolder()];
  vi.stubEnv("TMPDIR", folder);
  vi.stubEnv("NODE_DISABLE_COMPILE_CACHE", "1");
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(startEtcd({ snapshot: bad })).rejects.toThrow("damaged");
  await expect(startEtcd({ snapshot: bad, directory })).rejects.toThrow("damaged");
  await (await startEtcd({ snapshot: good, peers: 1 })).stop();
  expect([...readdirSync(folder), ...readdirSync(directory)]).toEqual([]);
});

test("an import that was killed is not served, and can be repeated", async () => {
  const options = { snapshot: await manyKeys(3), directory: temporaryFolder(), peers: 1 };
  // The process dies when it has read the last part.
  const program = `
    const module = (path) => import(new URL(path, ${JSON.stringify(`file://${published("src/cli/main.ts")}`)}));
    const { withSource } = await module("../services/etcd/snapshot/source.js");
    const { restoreInto } = await module("../cluster/backup/make-cluster.js");
    await withSource(process.argv[1], undefined, ({ header, parts }) => {
      const dying = async function* () { yield* parts; process.kill(process.pid, "SIGKILL"); };
      return restoreInto(process.argv[2], { header, parts: dying() });
    });`;
  await once(
    spawn(process.execPath, ["--input-type=module", "-e", program, options.snapshot, options.directory]),
    "exit",
  );
  expect(existsSync(join(options.directory, "default"))).toBe(true);
  await expect(startEtcd({ directory: options.directory })).rejects.toThrow("was interrupted");
  expect(await (await start(options)).client.get("k2")).toHaveLength(1);
});

test("flotilla restore reads a snapshot from a pipe, and flotilla etcd serves it under any name", async () => {
  const directory = join(temporaryFolder(), "new");
  const restoring = flotilla("restore", "-", directory);
  restoring.child.stdin?.end(withHash(await manyKeys(100)));
  expect((await restoring).stdout).toContain(`  flotilla etcd --data-dir ${directory}\n`);
  const host = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = ["--data-dir", directory, "--name", "other", "--listen-client-urls", host];
  const server = spawn(process.execPath, [command(), "etcd", ...flags]);
  const exited = once(server, "exit");
  onTestFinished(() => void server.kill("SIGKILL"));
  await Promise.race([once(server.stdout, "data"), exited]);
  expect(await connect(host).get("k99")).toHaveLength(1);
  server.kill();
  await exited;
});

test("the peers of a restored directory need not be named", async () => {
  const directory = temporaryFolder();
  const { stdout } = await flotilla("restore", await manyKeys(1), directory, "--peers", "2");
  expect(stdout).toContain(`--data-dir ${directory} --peers 2\n`);
  await expect(startEtcd({ directory, peers: 3 })).rejects.toThrow("expected [ 'default1', 'default2' ]");
  expect((await start({ directory, peers: 2 })).etcd.hosts).toHaveLength(2);
});

test.each([
  [{ snapshoot: "a" }, "snapshoot: no such option: did you mean snapshot?"],
  [{ hosts: "a" }, "hosts: no such option: did you mean host?"],
  [{ snapshot: 5 }, /^snapshot: expected a path.* got 5$/],
  [{ snapshot: "missing.db" }, "missing.db cannot be restored: ENOENT"],
  [{ snapshot: "missing.db", peers: 0 }, "peers: expected a count"],
])("the options %o are refused", async (options, message) => {
  await expect(startEtcd(options as StartOptions)).rejects.toThrow(message);
});
