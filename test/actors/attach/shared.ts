import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type SharedCluster, Supervisor, type SupervisorOptions } from "../../../src/index.ts";

/** The path of a directory that does not exist yet, and is removed after the test. */
export async function newDirectory(name = "data"): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "attach-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return join(folder, name);
}

/** Owns or attaches to a directory until the end of the test. */
export async function share(directory: string, options: SupervisorOptions = {}): Promise<SharedCluster> {
  const cluster = await Supervisor.start({ verify: false, ...options, directory, attach: true });
  onTestFinished(() => cluster.stop());
  return cluster;
}
