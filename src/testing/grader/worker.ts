import { createHook } from "node:async_hooks";
import { BroadcastChannel, threadId } from "node:worker_threads";
import { messageOf } from "../../base/thrown.ts";
import type { Totals } from "../lab-helpers.ts";
import { Failure } from "./failure.ts";
import { loadSolution } from "./load.ts";
import { nameOf, Sandbox } from "./sandbox.ts";
import { ENTRIES, EXITING, MICROTASKS, type Outcome, type Task, THREAD } from "./task.ts";
import { tests } from "./tests.ts";
import { timelineOf } from "./timeline.ts";
import { hosts } from "./virtual-globals.ts";

/** How many of its last events a failure shows. */
const LAST_EVENTS = 30;
/** More promises and microtasks in one step are an endless loop. Applying a long log takes some thousands. */
const MAX_MICROTASKS = 200_000;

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
  const watch = watchMicrotasks(task, sandbox).enable();
  const failure = await sandbox.run(Class);
  watch.disable();
  Atomics.store(pulse, THREAD, 0);
  return outcomeOf(task, sandbox, failure, totals);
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
        new BroadcastChannel(task.channel).postMessage(outcomeOf(task, sandbox, sandbox.fail(endless)));
        Atomics.store(pulse, THREAD, EXITING);
        process.exit(1);
      });
    },
  });
}

function outcomeOf(task: Task, sandbox: Sandbox, failure: Failure | undefined, totals?: Totals): Outcome {
  const { seed, stopAt } = task;
  const { events, peers } = sandbox;
  const kept = {
    seed,
    stopAt,
    events: task.keepsEvents ? events : [],
    trace: task.isTraced ? timelineOf(events, peers) : [],
  };
  if (failure === undefined) {
    const rpcs = events.filter(({ kind }) => kind === "request").length;
    return { ...kept, columns: { seconds: sandbox.now / 1_000, rpcs, bytes: 0, commands: 0, ...totals } };
  }
  const { message, rule, peer, isEndless } = failure;
  const timeline = timelineOf(events, peers, { last: LAST_EVENTS });
  return { ...kept, error: { message, rule, peer, isEndless, timeline } };
}
