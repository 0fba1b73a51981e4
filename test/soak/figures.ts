import { readdirSync, readlinkSync } from "node:fs";
import { quantile } from "../../src/base/quantiles.ts";

/** The threads, open files and memory of this process. */
export interface Resources {
  readonly threads: number;
  readonly files: number;
  readonly rssMb: number;
}

/** The current values. Works only on Linux, since it reads /proc. */
export function resources(): Resources {
  return {
    threads: readdirSync("/proc/self/task").length,
    files: readdirSync("/proc/self/fd").filter((descriptor) => !isOfNode(descriptor)).length,
    rssMb: Math.round(process.memoryUsage.rss() / 2 ** 20),
  };
}

/**
 * Whether a file is open because of Node. If a thread is terminated while it loads a module, Node leaves the module's file open. The first
 * socket in a thread's event loop opens /dev/null, until the thread ends.
 */
function isOfNode(descriptor: string): boolean {
  try {
    const file = readlinkSync(`/proc/self/fd/${descriptor}`);
    return file === "/dev/null" || /\.[cm]?[jt]s$/.test(file);
  } catch {
    return false;
  }
}

/** Whether there are no more threads and open files now than there were before. */
export function isNoMore(now: Resources, before: Resources | undefined): boolean {
  return before !== undefined && now.threads <= before.threads && now.files <= before.files;
}

export function distribution(values: readonly number[]): string {
  const at = (part: number) => quantile(values, part).toFixed(1);
  return `n ${values.length}, median ${at(0.5)}, p90 ${at(0.9)}, p99 ${at(0.99)}, max ${at(1)} ms`;
}
