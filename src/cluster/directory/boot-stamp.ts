import type { Boot } from "../../base/system/platform.ts";

/*
 * A boot stamp is a line of text from which a later process can tell whether the machine has booted since. It is the
 * boot's id if the system has one.
 *
 * Otherwise it holds the uptime and the wall clock's time, whose difference is the time of the boot. A reboot resets the
 * uptime, and moves the time of the boot forward by at least the uptime in the stamp. Within a boot, that time moves
 * only when the clock is set, and a large correction is taken for a reboot. A reboot is missed only if the clock was
 * also set back by about as much as the boot moved, and the new uptime has passed the old one.
 *
 * The fast startup of Windows continues the boot, and rightly so: it follows an orderly shutdown, which loses no write.
 * After a crash or a power loss, Windows boots anew.
 */

const BY_UPTIME = /^uptime (\d+) at (\d+)$/;

/** macOS counts its uptime in whole seconds. */
const RESOLUTION_MS = 1_000;
/** How far the clock may be corrected within a boot: by the drift of weeks, but not by a time zone. */
const MAX_CORRECTION_MS = 120_000;

/** The stamp of a boot. */
export function stampOf({ id, uptimeMs, wallMs }: Boot): string {
  return id ?? `uptime ${uptimeMs} at ${wallMs}`;
}

/** Whether a change of the clock can make this stamp look like that of another boot. */
export function dependsOnClock(stamp: string): boolean {
  return BY_UPTIME.test(stamp);
}

/** Whether a stamp was made earlier in this boot. False when in doubt, and for a damaged stamp. */
export function isSameBoot(stamp: string, now: Boot): boolean {
  const match = BY_UPTIME.exec(stamp);
  if (match === null) return stamp === now.id;
  const [uptimeMs, wallMs] = [Number(match[1]), Number(match[2])];
  const movedMs = now.wallMs - now.uptimeMs - (wallMs - uptimeMs);
  return now.uptimeMs >= uptimeMs - RESOLUTION_MS && Math.abs(movedMs) <= Math.min(uptimeMs / 2, MAX_CORRECTION_MS);
}
