import type { Durability } from "../../storage/store.ts";
import type { ClusterDirectories } from "./cluster-directories.ts";
import { connectDiskSet } from "./disks/disk-set-client.ts";
import type { Handover } from "./locked-cluster.ts";
import { OnlyDirectory } from "./only-directory.ts";

/** Takes over the directories that another thread has opened. */
export function adoptDirectories(handover: Handover, durability: Durability): ClusterDirectories {
  if ("disks" in handover) return connectDiskSet(handover.disks);
  return new OnlyDirectory(handover.lock, handover.identity, durability);
}
