import { fileURLToPath } from "node:url";

/** Node's arguments to run an app under load. */
export function underLoad(): readonly string[] {
  return [fileURLToPath(new URL("./under-load.ts", import.meta.url))];
}

/** The module of a machine that can kill the supervisor's thread. */
export function supervisorKiller(): URL {
  return new URL("./supervisor-killer.ts", import.meta.url);
}

/** Node's arguments to run an app that leaves a cluster with a lagging peer. */
export function laggingApp(): readonly string[] {
  return [fileURLToPath(new URL("./lagging-app.ts", import.meta.url))];
}

/** Node's arguments to run an app that changes the members of its cluster. */
export function changingApp(): readonly string[] {
  return [fileURLToPath(new URL("./changing-app.ts", import.meta.url))];
}
