import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { sum } from "../../../base/quantiles.ts";
import { delay, performance } from "../../../timers.ts";
import type { BenchDocument, Machine } from "./document.ts";

// How busy the machine is with other work. The load average cannot tell: it includes the last minute's benchmarks, a
// container shows its host's, and Windows has none.

const SAMPLE_MS = 500;
/** The share of the CPU from which other work distorts the figures. */
const MAX_BUSY = 0.25;
/** The same for the load average of a core, which also counts what waits for a disk. */
const MAX_LOAD = 0.5;

/** CPU capacity that this process shares with others. */
interface Pool {
  readonly cores: number;
  /** The CPU time that all of them have used so far. Zero or NaN if the system does not tell. */
  readonly usedMs: number;
}

/**
 * Measures the share of the CPU, from 0 to 1, that other processes use. Call it between benchmarks, since their child
 * processes and the kernel's work for them would count too.
 * @returns undefined if the system does not tell.
 */
export async function measureBusy(): Promise<number | undefined> {
  const readPools = () => [allowedCores(), containerQuota()];
  const [before, from, own] = [readPools(), performance.now(), process.cpuUsage()];
  await delay(SAMPLE_MS);
  const [after, elapsedMs, { user, system }] = [readPools(), performance.now() - from, process.cpuUsage(own)];
  const shares = after
    .map(({ cores, usedMs }, at) => {
      const othersMs = usedMs - (before[at]?.usedMs || Number.NaN) - (user + system) / 1e3;
      return othersMs / (cores * elapsedMs);
    })
    .filter(Number.isFinite);
  return shares.length === 0 ? undefined : Math.min(1, Math.max(0, ...shares));
}

/** The warnings about a machine's other work. The load average decides only if that work was not measured. */
export function warningsAbout({ busy, load, cores }: Machine): string[] {
  const isBusy = busy === undefined ? load >= MAX_LOAD * Math.max(1, cores) : busy >= MAX_BUSY;
  if (!isBusy) return [];
  const evidence =
    busy === undefined
      ? `its load average was ${load.toFixed(1)} at the start`
      : `other programs used up to ${Math.round(100 * busy)} % of its CPU`;
  return [`The machine was busy: ${evidence}. That distorts the figures, so measure again when it is idle.`];
}

/** The warnings of a document. One without any list, as from another program, gets those about its machine. */
export function warningsOf({ warnings, machine }: BenchDocument): readonly string[] {
  return warnings ?? warningsAbout(machine);
}

/** The cores on which this process may run. */
function allowedCores(): Pool {
  const all = cpus();
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(read("/proc/self/status"))?.[1] ?? "";
  const ranges = list.split(",").map((range) => range.split("-").map((id) => Number.parseInt(id, 10)));
  const allowed = all.filter((_, id) => ranges.some(([first = 0, last = first]) => id >= first && id <= last));
  // Only Linux has the list, and some containers number their cores anew.
  const cores = allowed.length > 0 ? allowed : all;
  return { cores: cores.length, usedMs: sum(cores.map(({ times }) => times.user + times.nice + times.sys)) };
}

/** A container's CPU limit under cgroup v2, which its other processes can exhaust on an idle host. */
function containerQuota(): Pool {
  const [quota, period] = read("/sys/fs/cgroup/cpu.max").split(" ");
  const micros = /^usage_usec (\d+)/m.exec(read("/sys/fs/cgroup/cpu.stat"))?.[1];
  return { cores: Number(quota) / Number(period), usedMs: Number(micros) / 1e3 };
}

function read(file: string): string {
  return unlessThrown(() => readFileSync(file, "utf8")) ?? "";
}
