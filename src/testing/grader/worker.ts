import { threadId } from "node:worker_threads";
import { messageOf } from "../../base/thrown.ts";
import type { Totals } from "../lab-helpers.ts";
import { Failure } from "./failure.ts";
import { loadSolution } from "./load.ts";
import { nameOf, Sandbox } from "./sandbox.ts";
import { ENTRIES, type Outcome, type Task, THREAD } from "./task.ts";
import { tests } from "./tests.ts";
import { timelineOf } from "./timeline.ts";

/** How many of its last events a failure shows. */
const LAST_EVENTS = 30;

process.setSourceMapsEnabled(true);

/** Runs one test with one seed, in a thread of the pool. */
export default async function runTask(task: Task): Promise<Outcome | { unloadable: string }> {
  const { href, name, seed, pulse, stopAt } = task;
  const test = tests.find((one) => one.name === name);
  if (test === undefined) throw new RangeError(`There is no test "${name}".`);
  let totals: Totals | undefined;
  const run = async () => {
    totals = await test.run(sandbox);
  };
  const sandbox = new Sandbox({ ...test, run }, seed);
  sandbox.onEnter = (peer, what) => {
    if (Atomics.add(pulse, ENTRIES, 1) + 1 !== stopAt) return;
    const did = `${what}, or promises that follow from it, kept running and never waited for a timer or a reply`;
    throw new Failure(`${nameOf(peer)} is in an endless loop: ${did}.`, { peer, isEndless: true });
  };

  Atomics.store(pulse, THREAD, threadId);
  const Class = await loadSolution(href, sandbox).catch((error: unknown) => messageOf(error));
  if (typeof Class === "string") return { unloadable: Class };
  const failure = await sandbox.run(Class);
  Atomics.store(pulse, THREAD, 0);

  const { events } = sandbox;
  const kept = {
    seed,
    stopAt,
    events: task.keepsEvents ? events : [],
    trace: task.isTraced ? timelineOf(events, test.peers) : [],
  };
  if (failure === undefined) {
    const rpcs = events.filter(({ kind }) => kind === "request").length;
    return { ...kept, columns: { seconds: sandbox.now / 1_000, rpcs, bytes: 0, commands: 0, ...totals } };
  }
  const { message, rule, peer, isEndless } = failure;
  const timeline = timelineOf(events, test.peers, { last: LAST_EVENTS });
  return { ...kept, error: { message, rule, peer, isEndless, timeline } };
}
