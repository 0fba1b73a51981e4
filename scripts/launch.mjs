// Runs programs in the process of an npm script, so that signals, streams and the exit code need no forwarding.
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** A signal that is repeated within this time counts as one. */
const DUPLICATE_MS = 500;

export function launch(program, args) {
  process.argv = [process.execPath, program, ...args];
  return import(pathToFileURL(program));
}

/** Runs the command `flotilla` of the package in `folder`. */
export function launchFlotilla(folder, args) {
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, ignoreDuplicate);
  return launch(join(folder, "dist/cli/main.js"), args);
}

/** One Ctrl-C can arrive twice, from the terminal and from npm. A second signal would skip the command's cleanup. */
function ignoreDuplicate(signal) {
  // Without a listener of the command, the default action applies.
  if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  const ignore = () => {};
  process.on(signal, ignore);
  setTimeout(() => process.off(signal, ignore), DUPLICATE_MS).unref();
}
