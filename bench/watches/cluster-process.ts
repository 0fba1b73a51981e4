import type * as kvEntry from "../../src/kv.ts";
import type { Sample } from "../../src/tools/bench/harness/figures.ts";
import { closedLoop } from "../../src/tools/bench/harness/loops.ts";
import { loadBuild, loadModule } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";

export interface Setup {
  /** The entry point of a build of flotilla. */
  readonly build: string;
  readonly directory: string;
  readonly watches: number;
}

interface Load {
  readonly outstanding: number;
  readonly seconds: number;
}

export type Cluster = Awaited<ReturnType<typeof openCluster>>;

async function openCluster({ build, directory, watches }: Setup) {
  const { Supervisor } = await loadBuild(build);
  const { KvClient } = await loadModule<typeof kvEntry>(build, "kv");
  const supervisor = await Supervisor.start({ peers: 3, directory });
  const kv = new KvClient(supervisor);
  // Counts across the loops, so that each put changes its key.
  let puts = 0;
  const put = () => kv.put(`key ${puts % watches}`, puts++);

  async function measure(load: Load, countAnswers: () => number): Promise<Sample> {
    const run = await closedLoop(supervisor, put, { ...load, warmUp: 0, counter: countAnswers });
    const { figures, latencies, failure, incidents } = run;
    return { figures: { ...figures, "answers/s": run.counted / run.span.seconds }, latencies, failure, incidents };
  }

  async function besideWatches(load: Load): Promise<Sample> {
    const ending = new AbortController();
    const all = Array.from({ length: watches }, (_, at) =>
      supervisor.watch({ op: "get", key: `key ${at}` }, { signal: ending.signal }),
    );
    await Promise.all(all.map((watch) => watch.next()));
    let answers = 0;
    const readers = all.map(async (watch) => {
      for await (const _ of watch) answers++;
    });
    const sample = await measure(load, () => answers);
    ending.abort();
    await Promise.all(readers);
    return sample;
  }

  return { alone: (load: Load) => measure(load, () => 0), besideWatches, stop: () => supervisor.stop() };
}

await serveSubject(openCluster);
