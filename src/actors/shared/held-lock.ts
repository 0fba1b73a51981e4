import type { MessagePort } from "node:worker_threads";
import type { Names } from "../../storage/lock/holder.ts";
import type { Moment } from "./moment.ts";

/** A directory lock as plain data, for handing over to another thread. */
export interface HeldLock {
  readonly directory: string;
  readonly names: Names;
  /** A moment before the lock became visible to others. */
  readonly at: Moment;
}

/** Identifies the folders of an open cluster, for the supervisor's thread. */
export interface Place {
  readonly directory: string;
  /** With the option `directories`: the port of the thread that looks after them. It must be transferred. */
  readonly disks?: MessagePort;
}
