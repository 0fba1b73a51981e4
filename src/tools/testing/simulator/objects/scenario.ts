import { Misuse } from "../../../../encoding/values/refusal.ts";
import { classIn, idIn, SINGLETON } from "../../../../services/object/common/object-names.ts";
import ObjectStore from "../../../../services/object/store/object-store.ts";
import { type Command, type Query, RELEASE } from "../../../../services/object/store/protocol.ts";
import { noCalls } from "../call-counts.ts";
import { checkHistory } from "../checks/linearizability.ts";
import { unhandledError, Violation } from "../checks/violation.ts";
import type { Plan } from "../plan.ts";
import { Pulse } from "../pulse.ts";
import type { Scenario, ScenarioOptions } from "../scenario.ts";
import type { NextStep } from "../workload.ts";
import { World } from "../world.ts";
import { Apps } from "./apps.ts";
import { AttemptChecks } from "./attempt-checks.ts";
import { CallChecks } from "./call-checks.ts";
import { CallHistory } from "./call-history.ts";
import { Ledger } from "./ledger.ts";
import { instantiate, type SimulatedObject } from "./load.ts";
import { drawObjectPlan, drawTaskPlan } from "./plan.ts";
import { Scheduler } from "./scheduler.ts";

/** The rate of the world's own clients. They keep the log growing when the calls change nothing. */
const BACKGROUND_PER_SECOND = 5;

/**
 * Capacity reserved in a peer for the long polls of a queue's idle workers, which would fill the smallest limits of a
 * plan. A poll takes about 350 bytes, and each of four apps may have two workers and an executor.
 */
const POLL_BYTES = 5_000;

/** The steps of the world's own clients, probes and bursts. None of them affects the object. */
const backgroundSteps: NextStep = (_draw, wanted) => {
  if (wanted === "query") return { query: { ask: "head", classes: [] } satisfies Query };
  return { command: [RELEASE, "-".repeat(wanted === "command" ? 1 : wanted.bytes), false] satisfies Command };
};

/** Peers run the object store, and apps run the class in real executors. */
export function objectScenario(worldPlan: Plan, object: SimulatedObject, more: ScenarioOptions): Scenario {
  const plan = drawObjectPlan(worldPlan.seed, object.initialBytes);
  const nanoseconds = (): number => Math.round(world.queue.now * 1e6);
  const ledger = new Ledger(nanoseconds, (check) => scheduler.check(check));
  const queues = Object.keys(object.workload.queues ?? {}).length;
  const maxPendingBytes = worldPlan.maxPendingBytes + queues * POLL_BYTES;
  const world = new World({
    plan: { ...worldPlan, commandsPerSecond: BACKGROUND_PER_SECOND, maxPendingBytes },
    createMachine: () => new ObjectStore({ isShared: !plan.isAlone }),
    kinds: () => ["objects"],
    reference: ledger,
    exactSnapshots: true,
    next: backgroundSteps,
    ...more,
  });
  const scheduler: Scheduler = new Scheduler(world);
  const checks = new CallChecks(ledger);
  const history = new CallHistory(ledger, nanoseconds);
  /** The methods that have run since the last event. */
  let latest = { at: 0, methods: new Set<string>() };
  const onRun = (methods: readonly string[]) => {
    Pulse.current.progress();
    if (latest.at !== world.queue.now) latest = { at: world.queue.now, methods: new Set() };
    for (const method of methods) latest.methods.add(`${method}()`);
  };
  const taskPlan = drawTaskPlan(worldPlan.seed, worldPlan.electionMs[1] + 4 * worldPlan.saveMs[1]);
  const attempts = new AttemptChecks();
  const counts = noCalls();
  const apps = new Apps({ object, plan, taskPlan, scheduler, ledger, checks, attempts, history, counts, onRun });

  // A promise callback that changes the state after its method has returned gets a `Misuse`, which nobody handles.
  const onRejection = (reason: unknown) => {
    if (reason instanceof Misuse) {
      const message = `${[...latest.methods].join(" or ")}: ${reason.message}`;
      scheduler.report(new Violation("the machine's own check", message));
    } else if (process.listenerCount("unhandledRejection") === 1) {
      scheduler.report(unhandledError(reason));
    }
  };
  const watching = async (work: () => Promise<void>) => {
    process.on("unhandledRejection", onRejection);
    await work().finally(() => process.off("unhandledRejection", onRejection));
  };
  let timersRunBy = 0;
  return {
    world,
    counts,
    run: (until, isDone) => watching(() => scheduler.run(until, isDone)),
    finish: (timeoutMs) =>
      watching(async () => {
        timersRunBy = await apps.finish(timeoutMs);
      }),
    async check() {
      checks.checkCommits();
      await checkStored(object, ledger, timersRunBy);
      const { model } = object.workload;
      if (model !== undefined) await checkHistory(history.operations(), model);
    },
  };
}

/** Runs the workload's `check` on instances that are loaded from the stored rows. @throws Violation */
async function checkStored(object: SimulatedObject, ledger: Ledger, time: number): Promise<void> {
  const { workload, catalog } = object;
  if (workload.check === undefined) return;
  const byClass = new Map(Array.from(catalog.keys(), (name) => [name, new Map<string, object>()]));
  for (const name of ledger.objects())
    byClass.get(classIn(name))?.set(idIn(name), instantiate(object, name, ledger.rows(name)));
  try {
    const wrong: unknown = await workload.check(byClass.get(SINGLETON)?.get("") ?? Object.fromEntries(byClass), time);
    // The check of a state machine reports in this way.
    if (typeof wrong === "string" && wrong !== "") throw new Error(wrong);
  } catch (error) {
    throw new Violation("the machine's own check", error instanceof Error ? error.message : String(error));
  }
}
