import { closeSync, openSync } from "node:fs";
import { constants, devNull } from "node:os";

/** The system has no file descriptor, memory, process or thread to spare. */
const NAMES = ["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"] as const;
/** Includes the numeric codes, since LMDB reports those. */
const CODES = new Set<unknown>([...NAMES.flatMap((name) => [name, constants.errno[name]]), "ERR_WORKER_INIT_FAILED"]);
/** Module loaders, the dynamic linker and child processes pass on only the text. */
const TEXT = /\b(EMFILE|ENFILE|ENOMEM|EAGAIN)\b|[Tt]oo many open files|[Cc]annot allocate memory/;

/** More than a peer's thread has open at any time during its start. */
const SPARE_DESCRIPTORS = 32;

/**
 * Whether an error comes from a shortage in the process or the system, which passes without any change to the cluster.
 * A thread that has exhausted its own heap is not such a case.
 */
export function isShortage(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    if (("code" in at && CODES.has(at.code)) || tellsOfShortage(at.message)) return true;
  }
  return false;
}

/** Like {@link isShortage}, for a message. */
export function tellsOfShortage(text: string): boolean {
  return TEXT.test(text);
}

/** The system's error if this process has too few free file descriptors to start a peer. */
export function descriptorShortage(): Error | undefined {
  const opened: number[] = [];
  try {
    while (opened.length < SPARE_DESCRIPTORS) opened.push(openSync(devNull, "r"));
    return undefined;
  } catch (error) {
    return isShortage(error) ? (error as Error) : undefined;
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}
