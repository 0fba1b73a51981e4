import { onTestFinished } from "vitest";
import { MemoryCluster } from "../memory-cluster.ts";

// biome-ignore lint/suspicious/noExplicitAny: each release has other fields and methods
export type Any = any;

/** A store in memory. `deploy` starts a release on it, and gives its object "1". */
export function releases() {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const open = (Thing: Any): Promise<Any> => cluster.openMany({ Thing });
  const deploy = async (Thing: Any): Promise<Any> => (await open(Thing)).Thing.get("1");
  return { open, deploy, warnings: cluster.warnings };
}
