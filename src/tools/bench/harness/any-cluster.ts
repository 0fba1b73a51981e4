import type { Supervisor } from "../../../actors/app/supervisor.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import type { RunContext } from "./bench.ts";
import { startCluster } from "./cluster.ts";
import { type Incidents, watchIncidents } from "./incidents.ts";
import type { VirtualValues } from "./virtual.ts";

/** The members of a supervisor that a simulated cluster has too. */
export type AnySupervisor = Pick<
  Supervisor,
  "propose" | "query" | "session" | "watch" | "peers" | "peer" | "leader" | "faults" | "events" | "transferLeadership"
>;

/**
 * A running cluster to measure, on threads or simulated. The seed determines a simulated run only if the benchmark takes
 * all its times from `clockOf(supervisor)`, and draws its random numbers from the seed.
 */
export interface AnyCluster extends AsyncDisposable {
  readonly supervisor: AnySupervisor;
  readonly incidents: Incidents;
}

/** Starts a cluster with the defaults of `Supervisor.start`. Resolves once all peers are up and a leader is elected. */
export function startAnyCluster(
  context: RunContext,
  options: SupervisorOptions,
  { virtual, seed }: VirtualValues,
): Promise<AnyCluster> {
  return (virtual ? startSimulated : startCluster)(context, { ...options, seed });
}

/** The options in which a test cluster differs from `Supervisor.start`. */
const AS_IN_PRODUCTION = { restart: {}, quiesce: true, compareResults: false };

async function startSimulated({ signal }: RunContext, options: SupervisorOptions): Promise<AnyCluster> {
  signal.throwIfAborted();
  // Loading it wraps the global timers and clocks, which must not slow down a benchmark on threads.
  const { simulateCluster } = await import("../../testing/simulate-cluster.ts");
  const supervisor = await simulateCluster({
    ...AS_IN_PRODUCTION,
    ...options,
    durability: undefined,
    trace: undefined,
  });
  try {
    await supervisor.leader({ signal });
    return {
      supervisor,
      incidents: await watchIncidents(supervisor),
      [Symbol.asyncDispose]: () => supervisor[Symbol.asyncDispose](),
    };
  } catch (error) {
    await supervisor[Symbol.asyncDispose]();
    throw error;
  }
}
