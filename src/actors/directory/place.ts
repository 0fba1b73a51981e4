import type { MessagePort } from "node:worker_threads";
import { Control } from "../shared/control.ts";
import type { Place } from "../shared/held-lock.ts";
import type { DisksApi } from "./disks/disks-thread.ts";

const controls = new WeakMap<MessagePort, Control<DisksApi>>();

/** Calls the thread of the cluster's `directories`. Undefined if the cluster was opened with `directory`. */
export function disksOf({ disks }: Place): Control<DisksApi> | undefined {
  if (disks === undefined) return undefined;
  const control = controls.get(disks) ?? new Control<DisksApi>(disks);
  controls.set(disks, control);
  return control;
}
