import { types } from "node:util";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { type Clock, NODE_CLOCK } from "../../../base/time/clock.ts";
import { parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { checkClassNames, type Objects, objectsOf } from "../../../services/object/api/open-handle.ts";
import { describe, readCatalog } from "../../../services/object/classes/catalog.ts";
import type { ClassesByName, Openable } from "../../../services/object/classes/types.ts";
import { queueObject, SINGLETON } from "../../../services/object/common/object-names.ts";
import { callBuiltin } from "../../../services/object/executor/stubs.ts";
import { removeHidden } from "../../../services/object/history/sweeper.ts";
import type { OpenOptions } from "../../../services/object/open.ts";
import { InstanceRunner } from "../../../services/object/runner/instance-runner.ts";
import {
  type ManyObjectOptions,
  objectOptionsSchema,
  parseObjectOptions,
} from "../../../services/object/serving/options.ts";
import { serve } from "../../../services/object/serving/serve.ts";
import { consumersIn } from "../../../services/object/store/events/consumers.ts";
import { keptIn } from "../../../services/object/store/events/event-log.ts";
import { HEAD } from "../../../services/object/store/protocol.ts";
import { nextTaskDue } from "../../../services/object/store/work/tasks.ts";
import { nextDue } from "../../../services/object/store/work/timers.ts";
import { RunningWorker } from "../../../services/object/tasks/worker.ts";
import { clearTimeout, delay, setTimeout, wallNow } from "../../../timers.ts";
import { withReadings } from "../globals/readings.ts";
import { InMemoryObjectStore } from "./memory-store.ts";

const OPEN = strictOptions<InMemoryOptions>("", {
  ...objectOptionsSchema.entries,
  now: true,
  from: true,
  logger: true,
  maxCommandBytes: true,
});

/** A timer that keeps scheduling itself for the same moment would never let `advance` end. */
const MAX_ROUNDS_AT_ONE_TIME = 10_000;

/** The store behind each clock. */
const stores = new WeakMap<TestClock, InMemoryObjectStore>();

/** Implements `openInMemory`, which loads this module and the code of objects on first use. */
export async function serveInMemory<Classes extends ClassesByName & Openable<Classes>>(
  classes: Classes,
  all: InMemoryOptions,
): Promise<Objects<Classes> & { readonly clock: TestClock }> {
  OPEN.check(all);
  if (all.from !== undefined && !stores.has(all.from?.clock)) {
    const expected = "a result of openInMemory (to try stored data, restore a backup, and pass its directory to open)";
    throw invalidOption("from", expected, all.from);
  }
  const { from, now: start = from?.clock.now() ?? wallNow(), logger, maxCommandBytes, ...options } = all;
  let time = types.isDate(start) ? start.getTime() : start;
  if (!(Number.isSafeInteger(time) && time >= 0))
    throw invalidOption("now", "a Date, or milliseconds since 1970", start);
  const now = () => time;
  const settings = { ...parseOptions({ logger, maxCommandBytes }), ...parseObjectOptions(options) };
  const catalog = readCatalog(classes, true);
  checkClassNames([...catalog.keys()]);
  const { cacheBytes } = settings;
  const enter = <Result>(_position: number, code: () => Result) => withReadings({ wall: now }, code);
  const runner = new InstanceRunner({
    catalog,
    argument: undefined,
    cacheBytes,
    now: NODE_CLOCK.now,
    wallNow: now,
    enter,
  });
  const store = new InMemoryObjectStore(now, from && stores.get(from.clock));
  const clock: Clock = { ...NODE_CLOCK, wall: now, after: afterUnreferenced };
  const backend = {
    session: store,
    clock,
    isAlone: () => true,
    isImmediate: true,
    ended: store.ended,
    // A read rejects once the store has stopped.
    archived: async () => void (await store.read(HEAD)),
    stop: () => store.stop(),
  };
  const served = await serve(backend, { runner, descriptions: describe(catalog) }, settings);

  /** Each cycle of the executor runs due timers before its calls, so a call both wakes it and waits for it. */
  const cycle = () => callBuiltin(served, "position", SINGLETON);
  const workers = () => [...served.handlers.values()].filter((one) => one instanceof RunningWorker);
  /** A task is not due before its worker has a slot for it. */
  const taskDue = ({ queue, blockedUntil }: RunningWorker) => {
    const due = nextTaskDue(store.state, queueObject(queue));
    return due === null ? null : Math.max(due, blockedUntil ?? due);
  };
  const timerClasses = settings.runTimers ? [...catalog.keys()] : [];
  const firstDue = () => {
    const dues = [nextDue(store.state, timerClasses), ...workers().map(taskDue)].filter((due) => due !== null);
    return dues.length === 0 ? null : Math.min(...dues);
  };
  const sweep = async () => {
    served.failures.flushIfDue();
    await served.retention?.sweep();
    if (!served.isReadOnly) await removeHidden(served.session, clock, {});
  };
  const advance = async (ms: number) => {
    await cycle();
    const end = time + ms;
    for (let rounds = 0; ; rounds++) {
      while (workers().some(({ isBusy }) => isBusy)) await delay(0);
      const due = firstDue();
      if (due === null || due > end) break;
      if (due > time) [time, rounds] = [due, 0];
      if (rounds > MAX_ROUNDS_AT_ONE_TIME) throw new RangeError("timers keep scheduling each other without a delay");
      for (const worker of workers()) worker.nudge();
      await cycle();
    }
    time = end;
    await sweep();
  };
  const hasEvents = () =>
    consumersIn(store.state).some(
      ({ name, position }) => served.handlers.has(`consumer ${name}`) && position < keptIn(store.state)[1],
    );
  let advancing: Promise<unknown> = Promise.resolve();
  const testClock: TestClock = {
    now,
    advance(ms) {
      if (!(Number.isSafeInteger(ms) && ms >= 0))
        return Promise.reject(invalidOption("ms", "a whole number, 0 or more", ms));
      const advanced = advancing.then(() => advance(ms));
      advancing = advanced.catch(() => {});
      return advanced;
    },
    async idle() {
      for (await testClock.advance(0); hasEvents() || (firstDue() ?? Number.POSITIVE_INFINITY) <= time;) {
        await delay(0);
        await testClock.advance(0);
      }
      await sweep();
    },
  };
  stores.set(testClock, store);
  return objectsOf(served, { clock: testClock });
}

/** Unreferenced, so that the process exits even if a test omits `stop()`. */
function afterUnreferenced(ms: number, task: () => void): () => void {
  const timer = setTimeout(task, Math.max(1, ms)).unref();
  return () => clearTimeout(timer);
}

/** The options of {@link openInMemory}. */
export interface InMemoryOptions
  extends Omit<ManyObjectOptions, "runTimers">,
    Pick<OpenOptions, "logger" | "maxCommandBytes"> {
  /** Where the clock starts, as a date or in milliseconds since 1970. Default: the present. */
  readonly now?: Date | number | undefined;
  /**
   * An earlier result of `openInMemory`. This one begins with a copy of its data and at its time, as after a deploy of other
   * classes. Stop that one first. Default: no data.
   */
  readonly from?: { readonly clock: TestClock } | undefined;
}

/** The virtual clock of objects in memory. It advances only when the test advances it. */
export interface TestClock {
  /** Milliseconds since 1970. */
  now(): number;
  /**
   * Finishes the calls made so far, and moves the clock forward. It stops to run each timer that becomes due, and each
   * due task of a queue that has a worker. It first waits for the handlers that are running.
   * @param ms a whole number of milliseconds. With 0 it runs the timers that are due.
   * @throws RaftError `ERR_INVALID_OPTION`, `ERR_STOPPED`; RangeError if timers keep scheduling each other without
   * delay.
   */
  advance(ms: number): Promise<void>;
  /**
   * Resolves when nothing is left to do at the present time: no call, no due timer, no due or running task of a queue that
   * has a worker, and no event for a running consumer. A consumer that keeps failing is never idle.
   * @throws as `advance` does.
   */
  idle(): Promise<void>;
}
