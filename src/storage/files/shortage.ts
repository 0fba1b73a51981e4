import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { isErrorCode } from "../../base/system/platform.ts";

/** The error codes for exhausted file descriptors, memory, processes or threads. */
const NAMES = ["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"] as const;
/** Module loaders, the dynamic linker and child processes pass on only the text. */
const TEXT = /\b(EMFILE|ENFILE|ENOMEM|EAGAIN)\b|[Tt]oo many open files|[Cc]annot allocate memory/;

/** Exceeds the peak number of descriptors that a peer's thread has open during startup. */
const SPARE_DESCRIPTORS = 32;

/**
 * Whether an error is due to resource exhaustion in the process or the system, which is transient and clears without
 * any change to the cluster. A thread that has exhausted its own heap is not such a case.
 */
export function isShortage(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    const code = "code" in at ? at.code : undefined;
    if (isErrorCode(code, NAMES) || code === "ERR_WORKER_INIT_FAILED" || tellsOfShortage(at.message)) return true;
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
