import { type MessagePort, workerData } from "node:worker_threads";
import type { Durability } from "../../../storage/store.ts";
import { serve } from "../../threads/control.ts";
import { DiskSet } from "./disk-set.ts";

// A cluster's `directories` are opened before the supervisor's thread starts and released after it has ended, and must
// be maintained while the app blocks its own thread. So they have a thread, which serves the other two.

/** The `workerData` of the thread, which ends when the opener has closed its port. */
export interface DiskSetData {
  readonly durability: Durability;
  readonly opener: MessagePort;
  readonly supervisor: MessagePort;
}

/** The methods of a `DiskSet`, which take and return plain data. */
export type DiskSetApi = Pick<DiskSet, keyof DiskSet>;

const { durability, opener, supervisor } = workerData as DiskSetData;
const api: DiskSetApi = new DiskSet(durability);
serve(api, opener);
serve(api, supervisor);
opener.once("close", () => supervisor.close());
