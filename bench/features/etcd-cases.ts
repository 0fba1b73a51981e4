import type * as etcdEntry from "../../src/services/etcd/index.ts";
import { encode } from "../../src/services/etcd/proto/protobuf.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { EtcdServers } from "../../test/services/hosts/etcd-servers.ts";
import { Client } from "../etcd-large/client.ts";
import { listOf, scattered } from "./data.ts";
import type { Cases, Step, Trial } from "./trial.ts";

const VALUE = Buffer.alloc(200, "v");
const PUTS_A_TXN = 100;
const ALL = { key: "/pods/", range_end: "/pods0" };

/** Runs steps on one member of the etcd in the PATH, and then on one of flotilla. Both figures include the client. */
function compareServers(trial: Trial, steps: (step: Step, client: Client) => Promise<void>): Promise<void> {
  const run = (step: Step, [url = ""]: readonly string[]) => {
    const client = new Client(url.startsWith("http") ? url : `http://${url}`);
    return steps(step, client).finally(() => client.close());
  };
  const reference = async (step: Step) => {
    await using servers = await EtcdServers.start(1);
    await servers.ready();
    await run((work, act) => step(work, act, servers.pids), servers.hosts);
  };
  return trial.compare("etcd", reference, async (step) => {
    const { startEtcd } = await trial.load<typeof etcdEntry>("services/etcd/index");
    await using server = await startEtcd({ directory: trial.path("data"), peers: 1 });
    await run(step, server.hosts);
  });
}

function put(client: Client, key: string): Promise<unknown> {
  return client.call("KV/Put", encode("PutRequest", { key, value: VALUE }));
}

export const ETCD_CASES: Cases = {
  "etcd-watchers": (trial) =>
    compareServers(trial, async (step, client) => {
      const [idle, busy] = [trial.size(5_000), trial.size(500)];
      const puts = (key: string) => forEachIndex(300, 1, () => put(client, key));
      /** Creates a watcher for each range, and waits for one event of the last, which shows that all exist. */
      const watchAll = async (ranges: readonly { key: string; range_end?: string }[]) => {
        const watch = client.watch(1);
        for (const create_request of ranges) watch.send(encode("WatchRequest", { create_request }));
        const start_revision = await client.revision();
        watch.send(encode("WatchRequest", { create_request: { key: "other", start_revision } }));
        await watch.complete;
      };
      await step("300 lone puts", () => puts("other"));
      await put(client, "other");
      const prefixes = listOf(idle, (at) => ({ key: `/idle/${at}/`, range_end: `/idle/${at}0` }));
      await step(`create ${idle} watchers of prefixes`, () => watchAll(prefixes));
      await step("300 lone puts beside them", () => puts("unwatched"));
      const watch = client.watch(busy * 300);
      const create_request = { key: "busy", start_revision: (await client.revision()) + 1 };
      for (let at = 0; at < busy; at++) watch.send(encode("WatchRequest", { create_request }));
      await step(`300 lone puts, each to ${busy} watchers`, () => Promise.all([puts("busy"), watch.complete]));
    }),

  "etcd-ranges": (trial) =>
    compareServers(trial, async (step, client) => {
      const txns = trial.size(500);
      const putsOf = (txn: number) =>
        listOf(PUTS_A_TXN, (at) => ({
          request_put: { key: `/pods/${scattered(txn * PUTS_A_TXN + at)}`, value: VALUE },
        }));
      const write = (txn: number) => client.call("KV/Txn", encode("TxnRequest", { success: putsOf(txn) }));
      await step(`put ${txns * PUTS_A_TXN} keys`, () => forEachIndex(txns, 4, write));
      const ranges = {
        "of all": {},
        "of the keys": { keys_only: true },
        "that count": { count_only: true },
        "with a limit": { limit: 10 },
        "of the last modified": { limit: 1, sort_order: "DESCEND", sort_target: "MOD" },
        "of recent changes": { min_mod_revision: txns },
        "of an old revision": { revision: Math.ceil(txns / 2) + 1 },
      } as const;
      for (const [name, options] of Object.entries(ranges)) {
        const request = encode("RangeRequest", { ...ALL, ...options });
        await step(`5 ranges ${name}`, () => forEachIndex(5, 1, () => client.call("KV/Range", request)));
      }
      await step("delete all", () => client.call("KV/DeleteRange", encode("DeleteRangeRequest", ALL)));
      const compaction = encode("CompactionRequest", { revision: await client.revision(), physical: true });
      await step("compact", () => client.call("KV/Compact", compaction));
    }),
};
