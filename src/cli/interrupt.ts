import { setTimeout } from "../timers.ts";
import { stderr, stdoutFailed } from "./output.ts";

/** The signals with which terminals and service managers stop a program, and the exit codes that shells expect. */
const INTERRUPTS = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

/** One signal can arrive twice, as from the terminal and from npm. Within this many milliseconds, the two count as one. */
const DUPLICATE_MS = 500;

/** Signals a command to stop early: the user interrupted it, or its stdout cannot be written. */
export interface Interrupt {
  readonly signal: AbortSignal;
  /** The exit code for a command that ends because `signal` was aborted. */
  readonly exitCode: number;
  /** Stops listening. */
  release(): void;
}

/**
 * Listens for SIGHUP, SIGINT, SIGTERM and a failure of stdout.
 * @param handles returns true for a signal that the command handles itself, and that therefore does not interrupt it.
 */
export function listenForInterrupt(handles = (_signal: string) => false): Interrupt {
  const controller = new AbortController();
  let exitCode = 1;
  const stops = Object.entries(INTERRUPTS).map(([signal, code]) => {
    const stop = () => {
      exitCode = code;
      if (handles(signal)) return;
      // A user who repeats a signal does not want to wait for the cleanup. A closing terminal may send SIGHUP twice.
      if (signal !== "SIGHUP") {
        ignoreDuplicate(signal);
        process.off(signal, stop);
      }
      controller.abort();
    };
    process.on(signal, stop);
    return () => process.off(signal, stop);
  });
  const abort = () => controller.abort();
  stdoutFailed.addEventListener("abort", abort);
  return {
    signal: controller.signal,
    get exitCode() {
      return exitCode;
    },
    release() {
      for (const stop of stops) stop();
      stdoutFailed.removeEventListener("abort", abort);
    },
  };
}

/** Keeps the default action of a signal from ending the process, even if the command has finished meanwhile. */
function ignoreDuplicate(signal: string): void {
  const ignore = () => {};
  process.on(signal, ignore);
  setTimeout(() => process.off(signal, ignore), DUPLICATE_MS).unref();
}

/**
 * Runs a command until it ends or is interrupted. @returns the exit code.
 * @param notice goes to stderr instead of the error of an interrupted command.
 */
export async function interruptible(notice: string, run: (signal: AbortSignal) => Promise<number>): Promise<number> {
  const interrupt = listenForInterrupt();
  try {
    return await run(interrupt.signal);
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    stderr.write(notice);
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}
