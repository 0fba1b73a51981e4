import { median } from "../../src/base/quantiles.ts";
import type * as hosts from "../../src/services/hosts/host.ts";
import { closedLoop } from "../../src/tools/bench/harness/loops.ts";
import { EtcdServers } from "../services/hosts/etcd-servers.ts";
import { etcdClients } from "./apps/etcd-client.ts";
import { runAsScript, type SoakOptions } from "./script.ts";

const OUTSTANDING = [1, 64, 1_000, 4_000];
const RUN_SECONDS = 3;
const VALUE = "x".repeat(256);

type Call = (count: number) => Promise<unknown>;

/**
 * Compares the commands of a host with plain puts to the same etcd cluster, which has three members on this machine, in
 * `times` interleaved rounds.
 */
async function hostsSpeed({ times, dist }: SoakOptions) {
  const { Host }: typeof hosts = await import(
    dist ? "../../dist/services/hosts/host.js" : "../../src/services/hosts/host.ts"
  );
  const etcd = await EtcdServers.start(3);
  const figures: Record<string, string> = {};
  try {
    const host = await Host.start({ etcd: { hosts: etcd.hosts, prefix: "speed/", compact: true } });
    const connect = etcdClients();
    const clients = etcd.hosts.map((address) => connect(address.replace("http://", "")));
    const statuses = await Promise.all(clients.map((client) => client.status()));
    const leader = clients[statuses.findIndex(({ leader: id, header }) => id === header.member_id)] ?? clients[0];
    const command: Call = (count) => host.propose({ op: "put", key: `k${count % 1_000}`, value: VALUE });
    const put: Call = (count) => leader?.put(`k${count % 1_000}`, Buffer.from(VALUE)) ?? Promise.reject();
    const query: Call = (count) => host.query({ op: "get", key: `k${count % 1_000}` });
    for (const outstanding of OUTSTANDING) {
      const runs = { command: [] as Run[], put: [] as Run[], query: [] as Run[] };
      await measure(command, outstanding);
      for (let time = 0; time < times; time++) {
        runs.put.push(await measure(put, outstanding));
        runs.command.push(await measure(command, outstanding));
        runs.query.push(await measure(query, outstanding));
      }
      for (const [name, of] of Object.entries(runs)) {
        const [rate, p50] = [median(of.map((run) => run.rate)), median(of.map((run) => run.p50))];
        figures[`${outstanding} outstanding: ${name}`] = `${Math.round(rate)} a second, p50 ${p50.toFixed(2)} ms`;
      }
    }
    for (const client of clients) client.close();
    await host.stop();
  } finally {
    await etcd.stop();
  }
  return figures;
}

interface Run {
  readonly rate: number;
  readonly p50: number;
}

async function measure(call: Call, outstanding: number): Promise<Run> {
  const loop = { outstanding, warmUp: 0, seconds: RUN_SECONDS };
  const { done, span, latencies, failure } = await closedLoop(undefined, (count) => call(count), loop);
  if (failure !== undefined) throw new Error(failure);
  return { rate: done / span.seconds, p50: latencies.quantile(0.5) };
}

await runAsScript(import.meta, 3, hostsSpeed);
