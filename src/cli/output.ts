import { fstatSync, writeFileSync } from "node:fs";
import { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "../timers.ts";

/** Where a command writes text. It cannot be piped into: {@link printAll} does that, and checks the last write too. */
export type Output = Pick<NodeJS.WriteStream, "write" | "isTTY" | "hasColors" | "columns" | "rows">;

/** For a command's result. If a write fails, the command is interrupted and does not exit with 0. */
export const stdout: Output = process.stdout;
/** For messages and progress. A failed write is ignored. */
export const stderr: Output = process.stderr;

/** How many columns a table on stdout may have: the terminal's, or 120 in a pipe. */
export function outputWidth(): number {
  return (stdout.isTTY && stdout.columns) || 120;
}

const failure = new AbortController();
/** Aborted by the first failed write to stdout, with the system's error. */
export const stdoutFailed: AbortSignal = failure.signal;

/** Checks every later write of this process, including those of a user's code. Called once, before any command. */
export function checkOutput(): void {
  process.stderr.on("error", () => {});
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (stdoutFailed.aborted) return;
    // A reader such as `head` leaves on purpose.
    if (error.code !== "EPIPE") stderr.write(`flotilla: cannot write to stdout: ${error.message}\n`);
    failure.abort(error);
  });
  // A write may fail after the command has returned.
  process.on("exit", () => {
    if (stdoutFailed.aborted) process.exitCode ||= 1;
  });
  const target = fstatSync(1, { bigint: true });
  if (target.isFile() || target.isBlockDevice()) process.stdout._write = writeFully;
}

/** Node.js takes a short write to a file for a complete one, and discards what is written to a block device. */
function writeFully(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
  try {
    writeFileSync(1, chunk);
  } catch (error) {
    return void done(error as Error);
  }
  done();
}

/** Waits for the pending writes to stdout. @returns whether all writes have succeeded. */
export async function isAllWritten(): Promise<boolean> {
  if (process.stdout.writableLength > 0) await new Promise((resolve) => stdout.write("", resolve));
  // The stream reports an error after the write's callback.
  await new Promise((resolve) => setImmediate(resolve));
  return !stdoutFailed.aborted;
}

/** A stream into stdout, which finishes once everything is written. Ending or destroying it leaves stdout open. */
export function stdoutStream(): Writable {
  const flush = (done: (error?: Error) => void) =>
    void isAllWritten().then((isWritten) => done(isWritten ? undefined : stdoutFailed.reason));
  return new Writable({
    decodeStrings: false,
    write: (chunk, _encoding, done) => (stdout.write(chunk) ? done() : flush(done)),
    final: flush,
  });
}

/** Writes a long output at its reader's pace. @throws the error of a failed write; an AbortError. */
export function printAll(chunks: Iterable<string> | AsyncIterable<string | Uint8Array>, signal: AbortSignal) {
  return pipeline(chunks, stdoutStream(), { signal });
}
