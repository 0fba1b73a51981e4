import { cpuSecondsOf, timed } from "../../src/tools/bench/harness/meter.ts";
import { anonymousMb } from "../helpers/memory.ts";
import { serveSubject } from "../helpers/subject.ts";
import { openBullMq, openFlotilla } from "./queues.ts";

export interface Setup {
  readonly series: string;
  /** The build of flotilla, or the folder in which BullMQ is installed. */
  readonly path: string;
  readonly directory: string;
}

/** How many tasks the producer enqueues at a time. */
const BATCH = 1_000;
/** The length of the warm-up, as a share of the measured tasks. */
const WARM_UP = 0.2;

export type TaskSubject = Awaited<ReturnType<typeof openSubject>>;

/** `fill` only enqueues tasks. `run` also completes as many, so it leaves the backlog as long as it was. */
async function openSubject({ series, path, directory }: Setup) {
  const queue = await (series === "flotilla" ? openFlotilla : openBullMq)(path, directory);
  const fill = async (tasks: number) => {
    for (let left = tasks; left > 0; left -= BATCH) await queue.enqueue(Math.min(BATCH, left));
  };
  const run = async (tasks: number) => {
    let left = tasks;
    const handled = Promise.withResolvers<void>();
    const stop = await queue.work(async () => {
      if (--left === 0) handled.resolve();
    });
    await Promise.all([fill(tasks), handled.promise.then(stop)]);
  };
  const measure = async (load: typeof fill, tasks: number) => {
    const cpuBefore = cpuSecondsOf(queue.pids);
    return {
      "tasks/s": (1_000 * tasks) / (await timed(() => load(tasks))),
      "CPU µs a task": (1e6 * (cpuSecondsOf(queue.pids) - cpuBefore)) / tasks,
      "memory MB": anonymousMb(queue.pids),
      "waiting afterwards": await queue.waiting(),
    };
  };
  return {
    fill: (tasks: number) => measure(fill, tasks),
    run: (tasks: number) => run(Math.ceil(tasks * WARM_UP)).then(() => measure(run, tasks)),
    stop: queue.close,
  };
}

await serveSubject(openSubject);
