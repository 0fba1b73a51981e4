import type { Supervisor } from "../../src/index.ts";

/** Runs one pass of scrubbing. @throws Error if a check fails, since the pass would not be a typical one. */
export async function scrubOrThrow(supervisor: Supervisor): Promise<void> {
  const failed = (await supervisor.scrub()).findings.find(({ outcome }) => outcome !== "sound");
  if (failed !== undefined) throw new Error(`${failed.check} of ${failed.peer}: ${failed.error?.message}`);
}
