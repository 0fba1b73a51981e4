import { pathToFileURL } from "node:url";
import { compiled } from "./compiled.ts";

/** Replaces test/soak/apps/program.ts in tests. */
export function underLoad(): readonly string[] {
  return [compiled("test/soak/apps/under-load.ts")];
}

export function supervisorKiller(): URL {
  return pathToFileURL(compiled("test/soak/apps/supervisor-killer.ts"));
}

export function laggingApp(): readonly string[] {
  return [compiled("test/soak/apps/lagging-app.ts")];
}

export function changingApp(): readonly string[] {
  return [compiled("test/soak/apps/changing-app.ts")];
}
