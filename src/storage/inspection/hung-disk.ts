import { dirname } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { codeOf } from "../files/system-calls.ts";

/** A reading process is abandoned once a single file operation has taken this many seconds. */
export const HUNG_SECONDS = 10;

/** A reading process was blocked at this directory or store, or by its writer. That says nothing about its content. */
export class HungDisk extends RaftError {
  constructor(path: string, message = `the disk of ${path} has not answered for ${HUNG_SECONDS} seconds`) {
    super("ERR_STORAGE_FAILED", message, { cause: noAnswer() });
  }
}

/** The cause of an error about a silent disk. Unlike the error's class, it reaches other threads and processes. */
export function noAnswer(): Error {
  return Object.assign(new Error("the disk does not answer"), { code: "NO_ANSWER" });
}

/** Whether a disk's silence has caused the error. */
export function isSilence(error: unknown): boolean {
  return error instanceof RaftError && codeOf(error.cause) === "NO_ANSWER";
}

/**
 * Set only in a reading process: the paths that its parent has given up on, and a function that tells the parent which
 * path is read next.
 */
export const inReader: { hung?: ReadonlySet<string> | undefined; announce?: (path: string) => void } = {};

/**
 * Call this before each access to a directory or a store, so that a reading process that blocks is known to be there.
 * @returns false if that path, or the directory around it, has hung before and must be left out.
 */
export function reach(path: string, hung = inReader.hung): boolean {
  if (hung?.has(path) || hung?.has(dirname(path))) return false;
  inReader.announce?.(path);
  return true;
}
