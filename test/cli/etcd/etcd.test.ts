import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { readIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, unmount } from "../../actors/fixtures/directories.ts";
import { command } from "../../built/command.ts";
import { EtcdClient } from "../../services/etcd/client.ts";

/** Starts `flotilla etcd`. */
function start(args: readonly string[], environment: NodeJS.ProcessEnv = {}): ChildProcess {
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, [command(), "etcd", ...args], { stdio: ["ignore", "pipe", "pipe"], env });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

/** The first line that it writes, whether to stdout or stderr. */
function firstLine(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    for (const stream of [child.stdout, child.stderr]) if (stream) createInterface(stream).once("line", resolve);
  });
}

/** Its exit code. */
function end(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve) => child.once("exit", resolve));
}

test("flotilla etcd serves what was put before its last shutdown", async () => {
  const args = ["--listen-client-urls", "http://127.0.0.1:0", "--data-dir", temporaryFolder(), "--name=m0"];
  for (const values of [[], ["1"]]) {
    const child = start([...args, "--initial-cluster", "m0=http://127.0.0.1:2380", "--max-txn-ops", "1"], {
      ETCD_INITIAL_CLUSTER_STATE: values.length === 0 ? "new" : "existing",
    });
    const host = /http:\/\/127\.0\.0\.1:\d+/.exec(await firstLine(child))?.[0] ?? "";
    const client = new EtcdClient(host);
    expect(await client.get("a")).toEqual(values);
    await client.put("a", "1");
    const { members } = await client.call("Cluster", "MemberList");
    expect(members).toMatchObject([{ name: "m0", clientURLs: [host] }]);
    client.close();
    const code = end(child);
    child.kill("SIGTERM");
    expect(await code).toBe(0);
  }
});

test("flotilla etcd takes flags as etcd does, also from the environment", async () => {
  const environment = { ETCD_NAME: "of-the-environment", ETCD_DATA_DIR: temporaryFolder(), ETCD_MAX_TXN_OPS: "1" };
  const args = [
    "-listen-client-urls=http://127.0.0.1:0,http://127.0.0.2:0",
    "--enable-grpc-gateway=false",
    "--max-txn-ops=2",
  ];
  const child = start(args, environment);
  const host = /http:\/\/127\.0\.0\.1:\d+/.exec(await firstLine(child))?.[0] ?? "";
  expect((await fetch(`${host}/v3/kv/put`, { method: "POST", body: '{"key":"YQ=="}' })).status).toBe(404);
  expect((await fetch(`${host}/version`)).status).toBe(200);
  const success = [{ request_range: { key: Buffer.from("a") } }, { request_range: { key: Buffer.from("b") } }];
  for (const address of [host, host.replace("0.0.1", "0.0.2")]) {
    const client = new EtcdClient(address);
    const { members } = await client.call("Cluster", "MemberList");
    expect(members).toMatchObject([{ name: "of-the-environment" }]);
    expect(await client.call("KV", "Txn", { success })).toMatchObject({ succeeded: true });
    client.close();
  }
});

test("flotilla etcd takes the flags that kubeadm passes, and serves its probes", async () => {
  const child = start([
    `--data-dir=${temporaryFolder()}`,
    "--listen-client-urls=http://127.0.0.1:0",
    "--listen-metrics-urls=http://127.0.0.1:0",
    "--feature-gates=InitialCorruptCheck=true",
    "--experimental-initial-corrupt-check=true",
    "--watch-progress-notify-interval=5s",
    "--snapshot-count=10000",
    "--verify=ends",
  ]);
  let url: string | undefined;
  for await (const line of createInterface(child.stdout as NodeJS.ReadableStream)) {
    url = /^metrics are served at (.*)/.exec(line)?.[1];
    if (url !== undefined) break;
  }
  expect(await (await fetch(`${url}/readyz`)).text()).toBe("ok\n");
});

test.each([
  [["--auto-ssl"], /unknown option '--auto-ssl'/],
  [["--proxy=readonly"], /--proxy is "readonly", which is not supported/],
  [["--initial-cluster-state=existing", "--data-dir=missing"], /no cluster was found in missing/],
  [["--trusted-ca-file=ca.pem"], /--trusted-ca-file has no effect on a URL that begins with http/],
  [["--verify=some"], /expected full, ends or false, got "some"/],
  [["--listen-metrics-urls=2381"], /--listen-metrics-urls: expected a URL/],
  [["--config-file=missing.yml"], /--config-file: cannot use "missing.yml"/],
  [["--listen-client-urls", "http://127.0.0.1:0,http://127.0.0.2:1"], /must have the same port/],
  [["--name=etcd@db-1"], /--name: expected a name of up to 64 .*, got "etcd@db-1"/],
  [["--name=lock"], /--name: expected a name other than/],
  [[`--name=${"a".repeat(64)}`, "--peers=3"], /--name: .*, which names a member "a{64}1"/],
  [["--pre-vote=maybe"], /--pre-vote: expected true or false, got "maybe"/],
  [["--listen-client-urls", "localhost"], /expected a URL such as http:\/\/127\.0\.0\.1:2379, got "localhost"/],
  [["--listen-client-urls", "https://127.0.0.1:0"], /--cert-file and --key-file belong to a URL/],
  [["--experimental-watch-progress-notify-interval", "10"], /expected a duration such as 10s, got "10"/],
  [["--auto-compaction-mode", "daily"], /expected periodic or revision, got "daily"/],
  [["--pre-vote=false", "--client-cert-auth=true", "--auto-compaction-retention", "1d"], /such as 10s, got "1d"/],
])("flotilla etcd refuses %j", async (args, message) => {
  const child = start(args);
  const code = end(child);
  expect(await firstLine(child)).toMatch(message);
  expect(await code).toBe(2);
});

test("flotilla etcd serves from several directories, also when one is not mounted", async () => {
  const directories = emptyDirectories();
  const args = ["--listen-client-urls", "http://127.0.0.1:0", "--directories", directories.join(), "--repair"];
  expect(await firstLine(start([...args, "--peers", "3"]))).toContain("leave out --data-dir and --peers");
  for (const values of [[], ["1"]]) {
    const child = start(args);
    const [line] = await once(createInterface(child.stdout as Readable), "line");
    const client = new EtcdClient(/http:\/\/127\.0\.0\.1:\d+/.exec(line)?.[0] ?? "");
    expect(await client.get("a")).toEqual(values);
    await client.put("a", "1");
    client.close();
    const code = end(child);
    child.kill("SIGTERM");
    expect(await code).toBe(0);
    if (values.length === 0) unmount(directories[2]);
  }
});

test("flotilla etcd --repair replaces a member whose folder is deleted", async () => {
  const directories = emptyDirectories();
  const child = start(["--listen-client-urls", "http://127.0.0.1:0", "--directories", directories.join(), "--repair"]);
  const [line] = await once(createInterface(child.stdout as Readable), "line");
  const client = new EtcdClient(/http:\/\/127\.0\.0\.1:\d+/.exec(line)?.[0] ?? "");
  onTestFinished(() => client.close());
  await client.put("a", "1");
  const folder = join(directories[1], "p2");
  // A store that is still being created would just be created again.
  await vi.waitFor(() => expect(readIdentity(directories[1]).peers).toMatchObject({ p2: { born: true } }), 60_000);
  rmSync(folder, { recursive: true, maxRetries: 5 });
  await vi.waitFor(async () => {
    const { members } = await client.call("Cluster", "MemberList");
    expect(members).toMatchObject([{ name: "p1" }, { name: "p3" }, { name: "p2-r1", isLearner: false }]);
  }, 60_000);
  expect(await client.get("a")).toEqual(["1"]);
});
