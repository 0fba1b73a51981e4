import { fileURLToPath } from "node:url";
import { inject } from "vitest";

/** Replaces test/soak/apps/program.ts in tests. */
export function underLoad(): readonly string[] {
  return [fileURLToPath(new URL("test/soak/apps/under-load.js", inject("built")))];
}

export function supervisorKiller(): URL {
  return new URL("test/soak/apps/supervisor-killer.js", inject("built"));
}

export function laggingApp(): readonly string[] {
  return [fileURLToPath(new URL("test/soak/apps/lagging-app.js", inject("built")))];
}

export function changingApp(): readonly string[] {
  return [fileURLToPath(new URL("test/soak/apps/changing-app.js", inject("built")))];
}
