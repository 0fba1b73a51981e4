import type { Warn } from "./errors.ts";

/** The most warnings that are passed on, in case their messages quote arbitrary data. */
const MAX_WARNINGS = 100;

/** Passes each message on once. All peers of a cluster give the same warnings, and again after each restart. */
export function warnOnce(warn: Warn): Warn {
  const given = new Set<string>();
  return (warning) => {
    if (given.has(warning.message) || given.size === MAX_WARNINGS) return;
    given.add(warning.message);
    warn(warning);
  };
}
