import { join } from "node:path";
import { inspect } from "node:util";

// A worker needs the build in the middle of a synchronous call, such as the start of a thread. So it asks vitest's main
// process with a file in the build's folder, and blocks until another file answers.

// These are taken before a test can mock them.
const { existsSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule("node:fs");

const REQUEST = "request";
/** Empty if the build has succeeded, else its error. */
const ANSWER = "answer";
const POLL_MS = 50;

/** A build that has been put off until a test needs it. */
export interface DeferredBuild {
  readonly folder: string;
  /** The process that makes it. */
  readonly pid: number;
}

/** Calls `make` once, when the first worker asks for the build in `folder`. @returns a function that stops watching. */
export function buildOnRequest(folder: string, make: () => Promise<void>): () => void {
  const timer = setInterval(async () => {
    if (!existsSync(join(folder, REQUEST))) return;
    clearInterval(timer);
    const draft = join(folder, `${ANSWER}.draft`);
    writeFileSync(draft, await make().then(() => "", inspect));
    renameSync(draft, join(folder, ANSWER));
  }, POLL_MS);
  return () => clearInterval(timer);
}

/** Asks for the build, and blocks this thread until it is there. @throws if it has failed, or its maker has ended. */
export function awaitBuild({ folder, pid }: DeferredBuild): void {
  const answer = join(folder, ANSWER);
  if (!existsSync(answer)) writeFileSync(join(folder, REQUEST), "");
  while (!existsSync(answer)) {
    // Signal 0 only checks that the process exists.
    process.kill(pid, 0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
  }
  const error = readFileSync(answer, "utf8");
  if (error !== "") throw new Error(`The tests' build has failed: ${error}`);
}
