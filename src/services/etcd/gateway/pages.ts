import type { Member } from "../member/member.ts";
import { ETCD_VERSION } from "../services/cluster.ts";
import { type Page, probePages } from "./probes.ts";
import { type HttpResponse, jsonResponse, textResponse } from "./responses.ts";

const CLUSTER_VERSION = ETCD_VERSION.replace(/\d+$/, "0");

/** The monitoring pages, which are read with GET, by path. */
export const PAGES: ReadonlyMap<string, Page> = new Map([
  ["/version", version],
  ["/metrics", metrics],
  ...probePages(),
]);

async function version(): Promise<HttpResponse> {
  return jsonResponse(200, { etcdserver: ETCD_VERSION, etcdcluster: CLUSTER_VERSION });
}

async function metrics(member: Member): Promise<HttpResponse> {
  const values = {
    [`etcd_server_version{server_version="${ETCD_VERSION}"}`]: 1,
    [`etcd_cluster_version{cluster_version="${CLUSTER_VERSION}"}`]: 1,
    process_resident_memory_bytes: process.memoryUsage.rss(),
    etcd_server_has_leader: Number(await member.hasLeader()),
    etcd_debugging_mvcc_watcher_total: member.feed.size,
  };
  const lines = Object.entries(values).map(([name, value]) => `${name} ${value}\n`);
  return textResponse(200, lines.join(""));
}
