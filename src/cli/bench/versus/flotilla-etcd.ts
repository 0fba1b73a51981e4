import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isSource, ownModule, resolvePackage } from "../../../home.ts";
import type { BenchContext } from "../bench.ts";
import { measureEtcd } from "./etcd.ts";
import { type EtcdClient, etcdClients } from "./etcd-client.ts";
import { findH2load } from "./h2load.ts";
import { type RivalProcess, startProcess } from "./process.ts";
import type { Contest, ContestRun, Rival } from "./rival.ts";

/** etcd's API as `flotilla etcd` serves it, to be compared with etcd itself. @throws CannotRun */
export async function findFlotillaEtcd(): Promise<Rival> {
  findH2load();
  const connect = await etcdClients();
  return {
    name: "flotilla etcd",
    differs:
      "flotilla etcd: three members in one process, which the same client calls over gRPC as it calls etcd. flotilla has no sockets, and a simpler state machine.",
    run: (context, contest) => run(context, contest, connect),
  };
}

async function run(
  context: BenchContext,
  contest: Contest,
  connect: (address: string) => EtcdClient,
): Promise<ContestRun> {
  const folder = await mkdtemp(join(context.folder, "flotilla-etcd-"));
  const loader = isSource ? ["--import", resolvePackage("tsx")] : [];
  const options = ["--peers", "3", "--data-dir", join(folder, "data"), "--listen-client-urls", "http://127.0.0.1:0"];
  const server = startProcess(process.execPath, [...loader, fileURLToPath(ownModule("cli/main")), "etcd", ...options]);
  const clients = (await hostsOf(server, context.signal)).map(connect);
  try {
    return await measureEtcd(context, contest, clients, [server]);
  } finally {
    for (const client of clients) client.close();
    await server.stop();
    await rm(folder, { recursive: true, force: true });
  }
}

/** The addresses that the program prints once it has started; empty if it exits first. */
async function hostsOf(server: RivalProcess, signal: AbortSignal): Promise<string[]> {
  let isOver = false;
  server.ended.then(() => {
    isOver = true;
  });
  while (!isOver && !server.output().includes("\n")) await sleep(50, undefined, { signal });
  return [...server.output().matchAll(/http:\/\/([\d.]+:\d+)/g)].map(([, address]) => address ?? "");
}
