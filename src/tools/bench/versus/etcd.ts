import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ownModule } from "../../../home.ts";
import { encode } from "../../../services/etcd/proto/protobuf.ts";
import { performance, timeoutSignal } from "../../../timers.ts";
import { CannotRun, type RunContext } from "../harness/bench.ts";
import { etcdMembers } from "../harness/etcd-members.ts";
import { subfolder } from "../harness/folder.ts";
import { findProgram, type Program, startProcess } from "../harness/process.ts";
import { findH2load, MAX_CONNECTIONS, runH2load } from "./h2load.ts";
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
export async function findEtcd({ signal }: RunContext): Promise<Rival> {
  const program = findProgram("etcd");
  if (program === undefined) throw new CannotRun("etcd is not installed (Debian: apt-get install etcd-server)");
  findH2load();
  const version = await startProcess(program, ["--version"]).finish(signal);
  return {
    name: `etcd ${/etcd Version: (\S+)/.exec(version)?.[1] ?? ""}`.trim(),
    differs: `etcd: three processes on loopback, all with their data on this disk, and tuned for throughput (GOGC=400, a backend commit every second). The client is h2load, which shares the cores with them and calls the leader over up to ${MAX_CONNECTIONS} gRPC connections, always with the same key. flotilla has no sockets, neither between client and peers nor between peers.`,
    async run(context, contest) {
      await using folder = await subfolder(context);
      const members = await etcdMembers(folder.path, MEMBERS);
      const urls = members.map(({ url }) => url);
      const servers = members.map((member) => member.start(TUNING));
      try {
        return await measureEtcd(context, contest, urls, servers);
      } finally {
        // After SIGTERM the leader would spend seconds trying to hand over to members that are exiting too.
        await Promise.all(servers.map((server) => server.stop("SIGKILL")));
      }
    },
  };
}

/** etcd's API as `flotilla etcd` serves it, to be compared with etcd itself. @throws CannotRun */
export async function findFlotillaEtcd(): Promise<Rival> {
  findH2load();
  return {
    name: "flotilla etcd",
    differs:
      "flotilla etcd: three members in one process, which the same client calls over gRPC as it calls etcd. flotilla has no sockets, and a simpler state machine.",
    async run(context, contest) {
      await using folder = await subfolder(context);
      const main = fileURLToPath(ownModule("cli/main"));
      const flags = [
        "--peers",
        "3",
        "--data-dir",
        join(folder.path, "data"),
        "--listen-client-urls",
        "http://127.0.0.1:0",
      ];
      await using server = startProcess(process.execPath, [main, "etcd", ...flags]);
      // It prints a line with its addresses once it has started.
      await server.ready(() => context.signal.aborted || server.output().includes("\n"));
      return await measureEtcd(context, contest, server.output().match(/http:\/\/[\d.]+:\d+/g) ?? [], [server]);
    },
  };
}

/** Runs the closed loop against the leader of a cluster that serves etcd's API. */
async function measureEtcd(
  context: RunContext,
  contest: Contest,
  urls: readonly string[],
  servers: readonly Program[],
): Promise<ContestRun> {
  const leader = await findLeader(context, urls, servers);
  const value = Buffer.alloc(contest.bytes, "x");
  const put = await post(leader, "kv/put", { key: btoa(KEY), value: value.toString("base64") });
  const isPut = contest.operation === "put";
  const { responses, responseBytes, ...run } = await runH2load(context, contest, {
    url: `${leader}/etcdserverpb.KV/${isPut ? "Put" : "Range"}`,
    message: isPut ? encode("PutRequest", { key: KEY, value }) : encode("RangeRequest", { key: KEY }),
    pids: servers.map(({ pid }) => pid),
  });
  // Every successful put increments the revision, and every successful read returns the value.
  const revisions = Number((await post(leader, "maintenance/status")).header.revision) - Number(put.header.revision);
  const atMost = isPut ? revisions : Math.floor(responseBytes / contest.bytes);
  if (atMost < responses) throw new Error(`at least ${responses - atMost} of ${responses} calls failed`);
  return run;
}

/** Waits until a member is the leader. @returns its URL. @throws Error if a server exits, or there is none in time. */
async function findLeader(
  { signal }: RunContext,
  urls: readonly string[],
  servers: readonly Program[],
): Promise<string> {
  const deadline = performance.now() + MAX_START_MS;
  const probe = async (server: Program) => {
    signal.throwIfAborted();
    if (performance.now() > deadline) throw new Error(`no leader after ${MAX_START_MS} ms: ${server.output()}`);
    const statuses = await Promise.all(urls.map((url) => post(url, "maintenance/status").catch(() => undefined)));
    return urls[
      statuses.findIndex((status) => status?.leader !== undefined && status.leader === status.header.member_id)
    ];
  };
  return Promise.race(servers.map((server) => server.ready(() => probe(server), 50)));
}

/** What the benchmark reads of etcd's responses. */
interface EtcdResponse {
  readonly header: { readonly member_id: string; readonly revision: string };
  readonly leader?: string;
}

/** Calls etcd's JSON gateway, for which Node needs no package. */
async function post(url: string, method: string, request: object = {}): Promise<EtcdResponse> {
  const signal = timeoutSignal(MAX_START_MS);
  const response = await fetch(`${url}/v3/${method}`, { method: "POST", body: JSON.stringify(request), signal });
  if (!response.ok) throw new Error(`${method}: status ${response.status}: ${await response.text()}`);
  return (await response.json()) as EtcdResponse;
}
