import { invalidOption } from "../base/invalid-option.ts";
import { type OptionNames, strictOptions } from "../base/option-names.ts";
import type { ClockFault } from "./fault-control.ts";
import type { DiskFault } from "./shared/disk-faults.ts";

const DISK = strictOptions<DiskFault>("disk: ", { delayMs: true, fail: true });
const CLOCK = strictOptions<ClockFault>("clock: ", { offsetMs: true });

const MAX_DELAY_MS = 60_000;
/** Fifty years, which keeps the clock after 1970. */
const MAX_OFFSET_MS = 50 * 365.25 * 86_400_000;

/** Copies the argument of `faults.disk`. @throws RaftError `ERR_INVALID_OPTION` */
export function parseDiskFault(fault: DiskFault): DiskFault {
  checkNames(DISK, "disk", fault, "{ delayMs: 200 }");
  const { delayMs = 0, fail } = fault;
  if (!(typeof delayMs === "number" && delayMs >= 0 && delayMs <= MAX_DELAY_MS)) {
    throw invalidOption("disk: delayMs", `milliseconds from 0 to ${MAX_DELAY_MS}`, delayMs);
  }
  if (fail !== undefined && fail !== "full" && fail !== "error")
    throw invalidOption("disk: fail", '"full" or "error"', fail);
  return { delayMs, fail };
}

/** The offset that `faults.clock` sets, in whole milliseconds. @throws RaftError `ERR_INVALID_OPTION` */
export function parseClockFault(fault: ClockFault): number {
  checkNames(CLOCK, "clock", fault, "{ offsetMs: -1_000 }");
  const { offsetMs = 0 } = fault;
  if (typeof offsetMs === "number" && Math.abs(offsetMs) <= MAX_OFFSET_MS) return Math.round(offsetMs);
  throw invalidOption("clock: offsetMs", "milliseconds, at most 50 years in either direction", offsetMs);
}

function checkNames(names: OptionNames, method: string, fault: object, example: string): void {
  if (Object.prototype.toString.call(fault) !== "[object Object]") {
    throw invalidOption(method, `an object such as ${example}, or {} to end the fault`, fault);
  }
  names.check(fault);
}
