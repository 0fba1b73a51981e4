import { setImmediate } from "../../timers.ts";

/**
 * Makes this thread exit on the first uncaught error, even if a listener would keep it alive. A module that the state
 * machine imports, such as an error reporter, may have added one, and a peer whose write has failed would then live on
 * without its loop. The listeners still run before the thread exits.
 */
export function endWhenFailed(): void {
  process.on("uncaughtExceptionMonitor", (error, origin) => {
    if (process.hasUncaughtExceptionCaptureCallback()) process.setUncaughtExceptionCaptureCallback(null);
    for (const listener of process.listeners("uncaughtException")) listener.call(process, error, origin);
    // Node checks for listeners after this one returns, and terminates the thread if there are none.
    process.removeAllListeners("uncaughtException");
  });
  process.on("unhandledRejection", (reason) => {
    setImmediate(() => {
      throw reason;
    });
  });
}
