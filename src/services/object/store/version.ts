import type { StateReader } from "../../../machine/state-machine.ts";
import { OPENED, VERSION } from "./keys.ts";
import { ABSENT, SINCE_FORMAT, type Version, WORK_FORMAT } from "./protocol.ts";

/** The latest format that has taken an `UpgradeStep`; 0 if none has. */
export function openedFormat(state: StateReader): number {
  return (state.get(OPENED) as number | undefined) ?? 0;
}

/**
 * Whether failures are stored with their time and stack. That begins with the `UpgradeStep` of format 13, so earlier logs
 * replay to the same bytes.
 */
export function recordsFailures(state: StateReader): boolean {
  return openedFormat(state) >= WORK_FORMAT;
}

/** Whether work is stored with its `since`; see `StoredTimer`. That begins in the same way, with format 14. */
export function recordsSince(state: StateReader): boolean {
  return openedFormat(state) >= SINCE_FORMAT;
}

export function versionOf(state: StateReader): Version {
  return (state.get(VERSION) as Version | undefined) ?? ABSENT;
}
