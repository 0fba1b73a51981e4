import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { type Program, startProcess } from "../../../../src/tools/bench/harness/process.ts";
import type { Reply } from "../client.ts";
import { retry } from "./calls.ts";
import { ETCD, ETCD_VARIABLES } from "./etcd-program.ts";
import { consecutivePorts } from "./ports.ts";

/** Three members, as their operator sees them. A member is identified by its client URL. */
export interface Cluster {
  readonly urls: readonly string[];
  kill(url: string): Promise<void>;
  /** Starts a killed member with its data. */
  start(url: string): Promise<void>;
  /** Replaces a killed member with a new one that has no data. */
  replace(url: string): Promise<void>;
  /** Ends every process. */
  stopAll(): Promise<void>;
  startAll(): Promise<void>;
}

const MEMBERS = [0, 1, 2];
const urlOf = (port: number) => `http://127.0.0.1:${port}`;

export async function etcdCluster(folder: string): Promise<Cluster> {
  const port = await consecutivePorts(2 * MEMBERS.length);
  const urls = MEMBERS.map((at) => urlOf(port + at));
  const nameOf = (url: string) => `m${urls.indexOf(url)}`;
  const peerUrlOf = (url: string) => urlOf(port + MEMBERS.length + urls.indexOf(url));
  const programs = new Map<string, Program>();
  const launch = (url: string, state: "new" | "existing") => {
    const args = [
      ...["--name", nameOf(url), "--data-dir", nameOf(url), "--strict-reconfig-check=false"],
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--listen-peer-urls", peerUrlOf(url), "--initial-advertise-peer-urls", peerUrlOf(url)],
      ...["--initial-cluster", urls.map((one) => `${nameOf(one)}=${peerUrlOf(one)}`).join()],
      ...["--initial-cluster-state", state, "--initial-cluster-token", folder],
    ];
    programs.set(url, startProcess(ETCD, args, { cwd: folder, env: ETCD_VARIABLES }));
  };
  const kill = async (url: string) => programs.get(url)?.stop("SIGKILL");
  for (const url of urls) launch(url, "new");
  return {
    urls,
    kill,
    start: async (url) => launch(url, "existing"),
    async replace(url) {
      const others = urls.filter((other) => other !== url);
      const [asked = ""] = others;
      const { members } = await retry(asked, "Cluster/MemberList", {});
      const { ID } = members.find(({ peerURLs }: Reply) => peerURLs.includes(peerUrlOf(url)));
      await retry(asked, "Cluster/MemberRemove", { ID }, "etcdserver: member not found");
      await retry(asked, "Cluster/MemberAdd", { peerURLs: [peerUrlOf(url)] }, "etcdserver: Peer URLs already exists");
      // The new member exits if the one that it asks has not applied the change yet.
      for (const other of others) await retry(other, "KV/Range", { key: Buffer.from("any") });
      rmSync(join(folder, nameOf(url)), { recursive: true });
      launch(url, "existing");
    },
    stopAll: async () => void (await Promise.all(urls.map(kill))),
    async startAll() {
      for (const url of urls) launch(url, "existing");
    },
  };
}

export async function flotillaCluster(directory: string): Promise<Cluster> {
  const port = await consecutivePorts(MEMBERS.length);
  const launch = () => startEtcd({ peers: MEMBERS.length, directory, port, durability: "process", restart: false });
  let server = await launch();
  const peerAt = (url: string) => server.supervisor.peers.find(({ id }) => server.host(id) === url) as Peer;
  return {
    urls: server.hosts,
    kill: (url) => peerAt(url).crash(),
    start: (url) => peerAt(url).start(),
    replace: async (url) => void (await server.supervisor.replacePeer(peerAt(url).id)),
    stopAll: () => server.stop(),
    async startAll() {
      server = await launch();
    },
  };
}
