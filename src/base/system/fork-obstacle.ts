import { RaftError } from "../errors/errors.ts";
import { isAuditOnly } from "./app-flags.ts";

const WITHOUT = "set verify: false and scrub: false, use no archive, and take backups with `npx flotilla backup`";

/** Why this process can never start the child process that reads stores, and what leads out. Undefined if it can. */
export function obstacleToFork(): RaftError | undefined {
  const needs = "reading a store needs a child process";
  // `fork` would run the app's own code, whichever module it is given.
  if (process.getBuiltinModule("node:sea")?.isSea()) {
    const message = `${needs}, which a single executable application cannot start. Run the app with node; or ${WITHOUT}`;
    return new RaftError("ERR_BUNDLED", message);
  }
  if (process.permission?.has("child") !== false || isAuditOnly()) return undefined;
  return new RaftError("ERR_INVALID_OPTION", `${needs}. Start Node.js with --allow-child-process; or ${WITHOUT}`);
}
