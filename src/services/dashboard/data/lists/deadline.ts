import { clearTimeout, performance, setTimeout } from "../../../../timers.ts";

/** Calls `use` with a signal that is aborted once `performance.now` has reached the deadline. */
export async function until<Result>(deadline: number, use: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
  const controller = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const check = () => {
    const left = deadline - performance.now();
    if (left > 0) timer = setTimeout(check, left);
    else controller.abort();
  };
  check();
  try {
    return await use(controller.signal);
  } finally {
    clearTimeout(timer);
  }
}
