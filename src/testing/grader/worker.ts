import { createHook } from "node:async_hooks";
import { BroadcastChannel, threadId } from "node:worker_threads";
import { messageOf } from "../../base/thrown.ts";
import { Failure } from "./failure.ts";
import { loadSolution } from "./load.ts";
import { nameOf, type Sandbox } from "./sandbox.ts";
import type { SolutionClass } from "./solution.ts";
import { ENTRIES, EXITING, LOADING, MICROTASKS, type Outcome, type Task, THREAD } from "./task.ts";
import { tests } from "./tests.ts";
import { timelineOf } from "./timeline.ts";
import type { Play, Trial } from "./trial.ts";
import { hosts } from "./virtual-globals.ts";

/** How many of its last events a failure shows. Every step of a shrunk search matters. */
const LAST_EVENTS = { script: 30, lab: 30, search: 100 };
/** More promises and microtasks in one step are an endless loop. Applying a long log takes some thousands. */
const MAX_MICROTASKS = 200_000;

process.setSourceMapsEnabled(true);

class Unloadable extends Error {}

/** Runs one test with one seed, in a thread of the pool. */
export default async function runTask(task: Task): Promise<Outcome | { unloadable: string }> {
  const { name, seed, pulse } = task;
  const test = tests.find((one) => one.name === name);
  if (test === undefined) throw new RangeError(`There is no test "${name}".`);
  Atomics.store(pulse, THREAD, threadId);
  try {
    const trial = await test.grade(seed, playerOf(task));
    Atomics.store(pulse, THREAD, 0);
    return outcomeOf(task, trial, LAST_EVENTS[test.kind]);
  } catch (error) {
    if (error instanceof Unloadable) return { unloadable: error.message };
    throw error;
  }
}

/** Runs a task's sandboxes on the solution, and shows their progress. */
function playerOf(task: Task): Play {
  const { href, pulse, stopAt } = task;
  let loaded: SolutionClass | undefined;
  return async (sandbox, reusesLoad) => {
    sandbox.onEnter = (peer, what) => {
      if (Atomics.add(pulse, ENTRIES, 1) + 1 !== stopAt) return;
      const did = `${what}, or promises that follow from it, kept running and never waited for a timer or a reply`;
      throw new Failure(`${nameOf(peer)} is in an endless loop: ${did}.`, { peer, isEndless: true });
    };
    const load = async () => {
      Atomics.store(pulse, LOADING, 1);
      const Class = await loadSolution(href, sandbox).catch((error: unknown) => {
        throw new Unloadable(messageOf(error));
      });
      Atomics.store(pulse, LOADING, 0);
      return Class;
    };
    // A load has its own random numbers, so the sandbox must count one either way.
    loaded = reusesLoad && loaded !== undefined ? sandbox.load(() => loaded as SolutionClass) : await load();
    const watch = watchMicrotasks(task, sandbox).enable();
    const failure = await sandbox.run(loaded, load);
    watch.disable();
    return failure;
  };
}

/**
 * A loop of promises never lets the task return, so the thread sends its outcome and exits. The command's watchdog cannot do
 * this: it does not know the peer, and Node.js may fail to terminate such a loop once the inspector has been asked about it.
 */
function watchMicrotasks(task: Task, sandbox: Sandbox) {
  const { pulse } = task;
  sandbox.onStep = () => Atomics.store(pulse, MICROTASKS, 0);
  return createHook({
    init() {
      if (Atomics.add(pulse, MICROTASKS, 1) !== MAX_MICROTASKS) return;
      const peer = hosts.getStore()?.peer;
      const did = "its promises kept running, and never waited for a timer or a reply. Let the loop await one";
      const endless = new Failure(`${nameOf(peer)} is in an endless loop: ${did}.`, { peer, isEndless: true });
      // Within a peer, the globals are virtual.
      hosts.run(undefined, () => {
        new BroadcastChannel(task.channel).postMessage(outcomeOf(task, { sandbox, failure: sandbox.fail(endless) }));
        Atomics.store(pulse, THREAD, EXITING);
        process.exit(1);
      });
    },
  });
}

function outcomeOf(task: Task, { sandbox, failure, totals }: Trial, last = LAST_EVENTS.lab): Outcome {
  const { seed, stopAt } = task;
  const { events, peers, spoiltBy: reason } = sandbox;
  const kept = {
    seed,
    stopAt,
    events: task.keepsEvents ? events : [],
    trace: task.isTraced ? timelineOf(events, peers) : [],
  };
  if (failure === undefined) {
    const rpcs = events.filter(({ kind }) => kind === "request").length;
    const columns = { seconds: sandbox.now / 1_000, rpcs, bytes: 0, commands: 0, ...totals };
    return reason === undefined
      ? { ...kept, verdict: "passed", columns }
      : { ...kept, verdict: "none", columns, reason };
  }
  const { message, rule, peer, isEndless } = failure;
  const timeline = timelineOf(events, peers, { last });
  return { ...kept, verdict: "failed", error: { message, rule, peer, isEndless, timeline } };
}
