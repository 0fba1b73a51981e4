import { createHook } from "node:async_hooks";
import { BroadcastChannel, threadId } from "node:worker_threads";
import { messageOf } from "../../../base/errors/thrown.ts";
import type { SolutionClass } from "../../testing/lab-solution.ts";
import { endlessLoop, LoadError, raftOf, type SolutionFile } from "./failure.ts";
import { serviceTests } from "./kv/tests.ts";
import { serviceTimelineOf } from "./kv/timeline.ts";
import { loadService, loadSolution } from "./load.ts";
import type { Actor, Sandbox } from "./sandbox.ts";
import { currentLines, STACK_FRAMES } from "./solution-lines.ts";
import {
  ENTRIES,
  EXITING,
  LOADING,
  LOADS,
  MICROTASKS,
  type Outcome,
  type Task,
  THREAD,
  type Unloadable,
} from "./task.ts";
import { tests } from "./tests.ts";
import { timelineOf } from "./timeline.ts";
import type { Loaded, Play, Trial } from "./trial.ts";
import { hosts } from "./virtual-globals.ts";

/** How many of its last events a failure shows. Every step of a shrunk search matters. */
const LAST_EVENTS = { script: 30, lab: 30, search: 100 };
/** More promises and microtasks in one step are an endless loop. Applying a long log takes some thousands. */
const MAX_MICROTASKS = 200_000;

process.setSourceMapsEnabled(true);
Error.stackTraceLimit = STACK_FRAMES;

/** See `Outcome.startedThreads`. */
let startedThreads = 0;
process.on("worker", () => startedThreads++);

/** Runs one test with one seed, in a thread of the pool. */
export default async function runTask(task: Task): Promise<Outcome | Unloadable> {
  const { name, seed } = task;
  const test = [...tests, ...serviceTests].find((one) => one.name === name);
  if (test === undefined) throw new RangeError(`There is no test "${name}".`);
  try {
    const trial = await test.grade(seed, playerOf(task));
    return outcomeOf(task, trial, LAST_EVENTS[test.kind]);
  } catch (error) {
    if (error instanceof LoadError) return { unloadable: error.message, file: error.file };
    throw error;
  }
}

/** Runs a task's sandboxes on the solution, and shows their progress. */
function playerOf(task: Task): Play {
  const { hrefs, pulse, stopAt } = task;
  let loaded: Loaded | undefined;
  return async (sandbox, reusesLoad, prepare = ({ Raft }) => Raft as SolutionClass) => {
    Atomics.store(pulse, THREAD, threadId);
    sandbox.onEnter = (owner, what) => {
      if (Atomics.add(pulse, ENTRIES, 1) + 1 !== stopAt) return;
      throw endlessLoop(
        owner,
        `${what}, or promises that follow from it, kept running and never waited for a timer or a reply`,
      );
    };
    async function load<Result>(file: SolutionFile, loader: (href: string, sandbox: Sandbox) => Promise<Result>) {
      const href = hrefs[file];
      if (href === undefined) return undefined;
      Atomics.store(pulse, LOADING, LOADS[file]);
      Atomics.store(pulse, MICROTASKS, 0);
      const result = await loader(href, sandbox).catch((error: unknown) => {
        throw new LoadError(messageOf(error), file);
      });
      Atomics.store(pulse, LOADING, 0);
      return result;
    }
    if (reusesLoad && loaded !== undefined) {
      // A load has its own random numbers, so the sandbox must count one either way.
      for (const file of ["raft", "kv"] as const) if (hrefs[file] !== undefined) sandbox.load(() => {}, file);
    } else loaded = { Raft: await load("raft", loadSolution), service: await load("kv", loadService) };
    const reloadService = (actor: Actor) => load("kv", (href) => loadService(href, sandbox, actor));
    const Class = prepare({ ...loaded, reloadService });
    const watch = watchMicrotasks(task, sandbox).enable();
    const failure = await sandbox.run(Class, async () => (await load("raft", loadSolution)) ?? Class);
    watch.disable();
    // What follows, such as the check of a history, may take long without entering the solution.
    Atomics.store(pulse, THREAD, 0);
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
      const did = "its promises kept running, and never waited for a timer or a reply. Let the loop await one";
      const endless = endlessLoop(hosts.getStore()?.owner ?? raftOf(undefined), did, currentLines());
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
  const { peers, spoiltBy: reason } = sandbox;
  // A failure of the student's Raft is shown as in lab 3.
  const showsService = task.hrefs.kv !== undefined && failure?.file !== "raft";
  const events = showsService ? sandbox.events : sandbox.events.filter(({ kind }) => kind !== "service");
  const draw = showsService ? serviceTimelineOf : timelineOf;
  const kept = {
    seed,
    stopAt,
    startedThreads,
    events: task.keepsEvents ? events : [],
    trace: task.isTraced ? draw(events, peers) : [],
  };
  if (failure === undefined) {
    const rpcs = events.filter(({ kind }) => kind === "request").length;
    const columns = { seconds: sandbox.now / 1_000, rpcs, bytes: 0, commands: 0, ...totals };
    return reason === undefined
      ? { ...kept, verdict: "passed", columns }
      : { ...kept, verdict: "none", columns, reason };
  }
  const { message, rule, peer, isEndless, file, operations } = failure;
  const timeline = showsService ? serviceTimelineOf(events, peers, operations) : timelineOf(events, peers, { last });
  return { ...kept, verdict: "failed", error: { message, rule, peer, isEndless, file, operations, timeline } };
}
