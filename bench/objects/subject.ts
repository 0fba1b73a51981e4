import type { SupervisorOptions } from "../../src/cluster/options/supervisor-options.ts";
import type { EtcdOptions } from "../../src/services/hosts/options.ts";
import type { BurstResult } from "../helpers/burst.ts";
import type { TimerLoad } from "./timers.ts";
import type { Load, WorkloadName } from "./workloads.ts";

export const CONTESTANTS = ["direct", "url", "before", "sqlite", "workerd"] as const;
export type ContestantName = (typeof CONTESTANTS)[number];

/** What to open. It is sent to the contestant's process as JSON. */
export interface Setup {
  /** `path` is the build of flotilla, or the rival's package. */
  readonly contestant: { readonly name: ContestantName; readonly path: string };
  /** The output of `compile`. */
  readonly compiled: string;
  readonly workload: WorkloadName;
  /** The number of entries. */
  readonly size: number;
  /** An existing folder for the data. */
  readonly directory: string;
  /** Options of `replicate` or `open`. With `etcd`, the directory is not used. */
  readonly options?: Pick<SupervisorOptions, "snapshotEvery" | "verify" | "attach"> | { readonly etcd: EtcdOptions };
}

/** A contestant that has opened its data. */
export interface Subject {
  fill(): Promise<void>;
  load(load: Load): Promise<BurstResult>;
  stop(): Promise<void>;
}

/** Resident memory, in MB. */
export interface Memory {
  readonly resident: number;
  /** Without mapped files, such as LMDB's. NaN except on Linux. */
  readonly anonymous: number;
}

/** A build of flotilla that has opened its data. */
export interface FlotillaSubject extends Subject {
  /** The milliseconds from the call of `replicate` or `open` until the first read was answered. Call it first. */
  timeOfStart(): Promise<number>;
  /** The milliseconds that `stop()` takes when it is called at the end of this load, with its calls outstanding. */
  timeOfStop(load: Load): Promise<number>;
  /** The memory of the process, once all peers have applied the log. */
  memory(): Promise<Memory>;
  /** The size of the leader's log since its last snapshot. */
  logBytes(): Promise<number>;
  /** The sum of all counters of the stock. */
  total(): Promise<number>;
  /** Runs timers on the accounts. @returns their lateness in milliseconds. */
  timers(load: TimerLoad): Promise<number[]>;
}
