import DurableKeyValueMap from "../../../cluster/kv/map/durable-key-value.ts";
import { decode, pack } from "../../../machine/codec/codec.ts";
import type { Kinds } from "../../../machine/release/kind-rules.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { Operation } from "../history.ts";
import { type KeyValueInput, keyValueModel } from "../linearizability/key-value.ts";
import type { CallCounts } from "./call-counts.ts";
import { checkHistory } from "./checks/linearizability.ts";
import { Violation } from "./checks/violation.ts";
import { checkReplica } from "./checks/workload-check.ts";
import type { DeployCounts } from "./deploy/plan.ts";
import { stepOfCommand } from "./deploy/steps.ts";
import { Draw } from "./draw.ts";
import type { Evidence } from "./evidence.ts";
import type { LocalTimeWatch } from "./local-time.ts";
import type { Plan } from "./plan.ts";
import type { SoloStep } from "./solo/steps.ts";
import { customSteps, keyValueSteps, type NextStep, type Workload } from "./workload.ts";
import { World, type WorldOptions } from "./world.ts";

/** How many queries each replica is asked at the end of a run. */
const LAST_QUERIES = 8;

/** A world with its workload, and the workload's checks. */
export interface Scenario {
  readonly world: World;
  readonly counts: World["clients"]["counts"];
  /** Present if the run is to deploy. */
  readonly deploys?: DeployCounts;
  /** See `RunResult.commandsBeforeDeploy`. */
  readonly commandsBeforeDeploy?: CallCounts | undefined;
  /** Those that the world's checker does not have. */
  readonly warnings?: readonly string[];
  /** The committed commands of a user's state machine, with the deploy between them once it has begun. */
  steps?(): SoloStep[];
  /** Like `World.run`. */
  run(until: number, isDone?: () => boolean): void | Promise<void>;
  /** Ends the work in flight, when the clients have stopped and all peers are healed. @throws Violation */
  finish?(timeoutMs: number): Promise<void>;
  /** The checks at the end of a run. @throws Violation */
  check(): Promise<void>;
}

export type ScenarioOptions = Pick<WorldOptions, "compareResults" | "createRaft" | "watcher" | "rareCrashes"> & {
  /** Watches the commands of a state machine. The methods of objects are never replayed, and may read any zone. */
  readonly localTime?: LocalTimeWatch;
  /** Gets the results and answers of a state machine. */
  readonly evidence?: Evidence;
  /** Called with `Scenario.steps` if the run fails. */
  readonly onFailedSteps?: (steps: readonly SoloStep[]) => void;
};

/** A state machine to simulate, with its workload. */
export interface SimulatedMachine {
  readonly createMachine: () => AnyStateMachine;
  /** Undefined for the built-in key-value map. */
  readonly workload: Workload | undefined;
}

/** Peers run a state machine, and the world's clients send its commands and queries. */
export function machineScenario(
  plan: Plan,
  { createMachine, workload }: SimulatedMachine,
  more: ScenarioOptions,
): Scenario {
  const next =
    workload === undefined ? keyValueSteps(plan) : customSteps(workload, () => world.queue.now, more.evidence);
  const isDurableMap = workload === undefined && plan.durable;
  const create = isDurableMap ? (): AnyStateMachine => new DurableKeyValueMap() : createMachine;
  const kinds = (): Kinds => [isDurableMap ? "durable-map" : "map"];
  const traits = workload === undefined ? { kinds, exactSnapshots: true } : { samplesLargeStates: true };
  const world: World = new World({ plan, createMachine: create, ...traits, workload, next, ...more });
  return {
    world,
    counts: world.clients.counts,
    ...(workload && { steps: () => world.checker.commands.map(stepOfCommand) }),
    run(until, isDone) {
      if (more.localTime === undefined) world.run(until, isDone);
      else more.localTime.during(() => world.run(until, isDone));
    },
    async check() {
      if (workload !== undefined) {
        checkWorkload(world, workload, next);
        if (workload.model !== undefined) world.checker.checkModel(workload.model);
        return;
      }
      const operations = world.history.operations as readonly Operation<KeyValueInput, unknown>[];
      await checkHistory<unknown, KeyValueInput, unknown>(operations.map(withWholeEntry), keyValueModel, (violations) =>
        more.watcher?.illegal?.(violations),
      );
    },
  };
}

/** The map omits the `expiresAt` of a key without a deadline. The model checks that only if it is null. */
function withWholeEntry(operation: Operation<KeyValueInput, unknown>): typeof operation {
  const { input, output } = operation;
  return input.op === "entry" && output ? { ...operation, output: { expiresAt: null, ...output } } : operation;
}

/** Runs a workload's queries and its `check` on all replicas, at the end of a run. @throws Violation */
export function checkWorkload(world: World, workload: Workload, next: NextStep): void {
  if (workload.query !== undefined) askAllReplicas(world, next);
  for (const { id, process } of world.peers) if (process !== undefined) checkReplica(workload, id, process.machine);
}

/** Lets the checker see answers of every replica. The clients may have asked none that was restored from a snapshot. */
function askAllReplicas({ plan, peers }: World, next: NextStep): void {
  const draw = new Draw(plan.seed, "last queries");
  for (let count = 0; count < LAST_QUERIES; count++) {
    const { query } = next(draw, "query", 0);
    if (query === undefined) continue;
    for (const { process } of peers) {
      try {
        process?.machine.query(decode(pack(query)));
      } catch (error) {
        // Any other error is the machine's answer, and has been compared.
        if (error instanceof Violation) throw error;
      }
    }
  }
}
