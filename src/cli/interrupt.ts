/** The signals with which terminals and service managers stop a program, and the exit codes that shells expect. */
const INTERRUPTS = { SIGINT: 130, SIGTERM: 143 } as const;

/** Signals a command to stop early: the user interrupted it, or its stdout was closed by the reader. */
export interface Interrupt {
  readonly signal: AbortSignal;
  /** The exit code for a command that ends because `signal` was aborted. */
  readonly exitCode: number;
  /** Stops listening. */
  release(): void;
}

/** The running commands. All of them are aborted when stdout is closed. */
const running = new Set<AbortController>();

function endAll(): void {
  for (const controller of running) controller.abort();
}

/** Listens for SIGINT, SIGTERM and a closed stdout. */
export function listenForInterrupt(): Interrupt {
  const controller = new AbortController();
  let exitCode = 1;
  const stops = Object.entries(INTERRUPTS).map(([signal, code]) => {
    const stop = () => {
      exitCode = code;
      controller.abort();
    };
    process.once(signal, stop);
    return () => process.off(signal, stop);
  });
  // Never removed: a command may still write while it shuts down, and an unhandled error would crash the process.
  if (!process.stdout.listeners("error").includes(endAll)) process.stdout.on("error", endAll);
  running.add(controller);
  return {
    signal: controller.signal,
    get exitCode() {
      return exitCode;
    },
    release() {
      for (const stop of stops) stop();
      running.delete(controller);
    },
  };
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
    process.stderr.write(notice);
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}
