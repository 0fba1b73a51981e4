import { clearInterval, setInterval } from "../../timers.ts";

/** By period. No set is empty. */
const tickers = new Map<number, { readonly timer: NodeJS.Timeout; readonly tasks: Set<() => void> }>();

/**
 * Runs a periodic check. All checks of a thread that have the same period share one timer, so that an idle thread wakes
 * once for them all. The first run therefore comes after at most one period. The timer does not keep the thread alive.
 * @returns a function that ends the check.
 */
export function everyTick(periodMs: number, check: () => void): () => void {
  const task = () => check();
  const ticker = tickers.getOrInsertComputed(periodMs, () => startTicker(periodMs));
  ticker.tasks.add(task);
  return () => {
    if (!ticker.tasks.delete(task) || ticker.tasks.size > 0) return;
    clearInterval(ticker.timer);
    tickers.delete(periodMs);
  };
}

function startTicker(periodMs: number) {
  const tasks = new Set<() => void>();
  const tick = () => {
    for (const task of tasks) task();
  };
  return { timer: setInterval(tick, periodMs).unref(), tasks };
}
