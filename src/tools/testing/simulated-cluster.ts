import type { Known, OptionsOf } from "../../machine/class-types.ts";
import type { DeclaredMachine } from "../../machine/state-machine.ts";
import type { ClusterOptions } from "./cluster.ts";
import type { RedeployOptions } from "./redeploy.ts";
import type { MachineClass, MachineOf, TestClusterOf } from "./test-cluster.ts";

/**
 * The options of `spawnCluster`, so that one object can serve both. Those that need threads or files are refused:
 * `archive`, `attach`, `record`, `repair`, `scrub`, `stuckMs`, `verify`, and `durability: "disk"`.
 * @typeParam Options the argument of the state machine's constructor, which is inferred if `module` is a class.
 */
export interface SimulatedClusterOptions<
  Machine extends DeclaredMachine | MachineClass = DeclaredMachine,
  Options = OptionsOf<Machine>,
> extends Omit<ClusterOptions, "machine" | "seed"> {
  /**
   * The state machine: its class, or its module as for `spawnCluster`. `{ module, options }` takes either, and gives each
   * instance a copy of the options. Default: the key-value map.
   */
  readonly machine?:
    | MachineClass<MachineOf<Machine>>
    | {
        readonly module: MachineClass<MachineOf<Machine>, Options> | URL | string;
        readonly options?: NoInfer<Options | Known<Options>> | undefined;
      }
    | URL
    | string
    | undefined;
  /**
   * An integer that determines the whole run, if the test awaits nothing but the cluster. Default: the environment
   * variable `FLOTILLA_SEED`, or else random.
   */
  readonly seed?: number | undefined;
}

/** The virtual clock of a simulated cluster. It moves while a call to the cluster or a timer of `run` is pending, and stands still otherwise. */
export interface ClusterClock {
  /** Milliseconds since 1970, with the offset of `faults.clock`. Every run begins on 1 January 2026. */
  now(): number;
  /**
   * Lets time pass. Of a long span, the first and the last ten seconds are simulated, and all clocks move over the rest.
   * A call that is in flight at that moment may time out. Each alarm rings at its time, which divides the span. If one
   * is ringing at the end, up to a second more passes, until its command is applied.
   * @param ms milliseconds, 0 or more.
   * @throws RaftError `ERR_INVALID_OPTION`, `ERR_STOPPED`; LabError if the cluster has failed.
   */
  advance(ms: number): Promise<void>;
  /**
   * Runs a function in the cluster's time, and settles as it does. Within it and all that it starts, timers (also those of
   * `node:timers/promises` and `AbortSignal.timeout`), `Date`, `performance.now`, `process.hrtime` and `History` use this
   * clock, also under fake timers. `Math.random`, `randomUUID`, `getRandomValues`, `randomBytes` and `randomInt` follow from
   * the seed. A copy of one of these, or a subclass of `Date`, stays real if it was made before `flotilla/testing` was
   * imported. So does the current time in `Intl`.
   *
   * Time moves while a timer is set, even an unreferenced one, and does not wait for files or sockets. A long span between
   * timers is skipped as in `advance`. When the function has settled, its timers are cancelled, and code that it has left
   * running gets the time of the caller of `run`. A later `refresh()` sets such a timer again, in the time of its caller.
   * Runs may overlap and nest.
   * @throws whatever the function or the callback of one of its timers throws; RaftError `ERR_INVALID_OPTION`. If the cluster
   * has ended before the call or before a timer fires, RaftError `ERR_STOPPED`, or the LabError with which it has failed.
   */
  run<Result>(code: () => Result): Promise<Awaited<Result>>;
}

/** A cluster in the test's own thread, in virtual time; see `simulateCluster`. */
export interface SimulatedCluster<Machine extends DeclaredMachine = DeclaredMachine> extends TestClusterOf<Machine> {
  /** The seed that repeats this run. */
  readonly seed: number;
  /** The clock of the peers and the clients. */
  readonly clock: ClusterClock;
  /**
   * See {@link TestClusterOf.redeploy}. It also takes a class, which is hashed by its source and that of its base classes.
   * @typeParam Next inferred if `machine` is a class. With a module, write `redeploy<typeof Locks>`.
   * @typeParam Options the argument of its constructor, which follows from the class.
   */
  redeploy<Next extends DeclaredMachine | MachineClass = DeclaredMachine, Options = OptionsOf<Next>>(
    machine: SimulatedClusterOptions<Next, Options>["machine"],
    options?: RedeployOptions,
  ): Promise<SimulatedCluster<MachineOf<Next>>>;
}
