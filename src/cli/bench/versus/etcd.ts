import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { encode } from "../../../etcd/proto/protobuf.ts";
import { type BenchContext, CannotRun } from "../bench.ts";
import { type EtcdClient, etcdClients } from "./etcd-client.ts";
import { findH2load, MAX_CONNECTIONS, runH2load } from "./h2load.ts";
import { findProgram, freePorts, type RivalProcess, startProcess } from "./process.ts";
import type { Contest, ContestRun, Rival } from "./rival.ts";

const MEMBERS = 3;
/** h2load repeats a single request, so all calls use one key. */
const KEY = "key";
/**
 * Fewer commits of the backend and fewer garbage collections gain etcd about 15 % with 1,000 puts outstanding. Neither
 * affects durability, which comes from the write-ahead log.
 */
const TUNING = { ETCD_BACKEND_BATCH_INTERVAL: "1s", ETCD_BACKEND_BATCH_LIMIT: "100000", GOGC: "400" };
/** How long the members may take to elect a leader. */
const MAX_START_MS = 60_000;

/** etcd, if it is installed. @throws CannotRun */
export async function findEtcd(): Promise<Rival> {
  const program = findProgram("etcd");
  if (program === undefined) throw new CannotRun("etcd is not installed (Debian: apt-get install etcd-server)");
  findH2load();
  const { stdout } = await promisify(execFile)(program, ["--version"]);
  const connect = await etcdClients();
  return {
    name: `etcd ${/etcd Version: (\S+)/.exec(stdout)?.[1] ?? ""}`.trim(),
    differs: `etcd: three processes on loopback, all with their data on this disk, and tuned for throughput (GOGC=400, a backend commit every second). The client is h2load, which shares the cores with them and calls the leader over up to ${MAX_CONNECTIONS} gRPC connections, always with the same key. flotilla has no sockets, neither between client and peers nor between peers.`,
    run: (context, contest) => run(context, contest, program, connect),
  };
}

async function run(
  context: BenchContext,
  contest: Contest,
  program: string,
  connect: (address: string) => EtcdClient,
): Promise<ContestRun> {
  const folder = await mkdtemp(join(context.folder, "etcd-"));
  const ports = await freePorts(2 * MEMBERS);
  const members = Array.from({ length: MEMBERS }, (_, at) => ({
    name: `m${at + 1}`,
    client: `http://127.0.0.1:${ports[2 * at]}`,
    peer: `http://127.0.0.1:${ports[2 * at + 1]}`,
  }));
  const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join();
  const processes = members.map(({ name, client, peer }) => {
    const args = [
      ...["--name", name, "--data-dir", join(folder, name), "--log-level", "error", "--logger", "zap"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", cluster, "--initial-cluster-token", folder],
    ];
    // On some processors, such as ARM, etcd starts only if this variable is set.
    return startProcess(program, args, { cwd: folder, env: { ...TUNING, ETCD_UNSUPPORTED_ARCH: process.arch } });
  });
  const clients = members.map(({ client }) => connect(client.replace("http://", "")));
  try {
    return await measureEtcd(context, contest, clients, processes);
  } finally {
    for (const client of clients) client.close();
    // After SIGTERM the leader would spend seconds trying to hand over to members that are exiting too.
    await Promise.all(processes.map((process) => process.stop("SIGKILL")));
    await rm(folder, { recursive: true, force: true });
  }
}

/** Runs the closed loop against the leader of a cluster that serves etcd's API. */
export async function measureEtcd(
  context: BenchContext,
  contest: Contest,
  clients: readonly EtcdClient[],
  processes: readonly RivalProcess[],
): Promise<ContestRun> {
  const leader = await findLeader(context, clients, processes);
  const value = Buffer.alloc(contest.bytes, "x");
  const revision = async () => Number((await leader.status()).header.revision);
  await leader.put(KEY, value);
  const before = await revision();
  const isPut = contest.operation === "put";
  const { responses, responseBytes, ...run } = await runH2load(context, contest, {
    url: `http://${leader.address}/etcdserverpb.KV/${isPut ? "Put" : "Range"}`,
    message: isPut ? encode("PutRequest", { key: KEY, value }) : encode("RangeRequest", { key: KEY }),
    pids: processes.map(({ pid }) => pid),
  });
  // Every successful put increments the revision, and every successful read returns the value.
  const atMost = isPut ? (await revision()) - before : Math.floor(responseBytes / contest.bytes);
  if (atMost < responses) throw new Error(`at least ${responses - atMost} of ${responses} calls failed`);
  return { ...run, failures: 0, failure: undefined };
}

/** Waits until a member is leader and has accepted a write. */
async function findLeader(
  { signal }: BenchContext,
  clients: readonly EtcdClient[],
  processes: readonly RivalProcess[],
): Promise<EtcdClient> {
  const deadline = performance.now() + MAX_START_MS;
  let ended: RivalProcess | undefined;
  for (const process of processes) {
    process.ended.then(() => {
      ended ??= process;
    });
  }
  while (performance.now() < deadline && ended === undefined) {
    for (const client of clients) {
      const status = await client.status().catch(() => undefined);
      if (status === undefined || status.leader === "0" || status.leader !== status.header.member_id) continue;
      await client.put("first", Buffer.from("x"));
      return client;
    }
    await sleep(50, undefined, { signal });
  }
  const output = (ended ?? processes[0])?.output() ?? "";
  throw new Error(`etcd ${ended === undefined ? `has no leader after ${MAX_START_MS} ms` : "exited"}: ${output}`);
}
