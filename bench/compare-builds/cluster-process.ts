import { watchIncidents } from "../../src/tools/bench/harness/incidents.ts";
import { KEYS, keyOf, puts } from "../../src/tools/bench/harness/key-value.ts";
import { Latencies } from "../../src/tools/bench/harness/latencies.ts";
import { closedLoop } from "../../src/tools/bench/harness/loops.ts";
import { loadBuild } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";

export interface Setup {
  readonly build: string;
  readonly directory: string;
  readonly load: "put" | "session" | "get" | "mixed";
  readonly outstanding: number;
  /** The length of a round. */
  readonly seconds: number;
}

export type Cluster = Awaited<ReturnType<typeof openCluster>>;

/** The cluster of one clone. `warmUp` and `measure` put it under load for one round. */
async function openCluster({ build, directory, load, ...round }: Setup) {
  const supervisor = await (await loadBuild(build)).Supervisor.start({ directory });
  await Promise.all(supervisor.peers.map((peer) => peer.start()));
  const incidents = await watchIncidents(supervisor);
  const put = puts(load === "session" ? supervisor.session() : supervisor, 256);
  const get = (at: number) => supervisor.query({ op: "get", key: keyOf(at) });
  const mixed = (at: number) => (at % 10 === 0 ? put : get)(at);
  const call = { put, session: put, get, mixed }[load];
  if (call !== put) await Promise.all(Array.from({ length: KEYS }, (_, at) => put(at)));
  const latencies = new Latencies();
  let [made, seconds, failed] = [0, 0, 0];
  const runRound = () => closedLoop(supervisor, () => call(made++), { ...round, warmUp: 0 });
  return {
    warmUp: async () => void (await runRound()),
    async measure() {
      const run = await runRound();
      latencies.add(run.latencies);
      for (const incident of run.incidents) incidents.add(incident);
      if (!Number.isNaN(run.done)) seconds += run.span.seconds;
      failed += run.failures;
    },
    totals: async () => ({
      "calls/s": latencies.count / seconds,
      ...latencies.percentiles(50, 99),
      calls: latencies.count,
      failed,
    }),
    incidents: async () => incidents.take(),
    stop: () => supervisor.stop(),
  };
}

await serveSubject(openCluster);
