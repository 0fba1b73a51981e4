// Runs programs in the process of an npm script, so that signals, streams and the exit code need no forwarding.
import { join } from "node:path";
import { pathToFileURL } from "node:url";

export function launch(program, args) {
  process.argv = [process.execPath, program, ...args];
  return import(pathToFileURL(program));
}

/** Runs the command `flotilla` of the package in `folder`. */
export function launchFlotilla(folder, args) {
  return launch(join(folder, "dist/cli/main.js"), args);
}
