import type { RaftError, Warn } from "./errors.ts";

/** The most warnings that are passed on, in case their messages quote arbitrary data. */
const MAX_WARNINGS = 100;

/**
 * Passes on one warning for each subject, which by default is its message. All peers of a cluster give the same warnings,
 * and again after each restart.
 */
export function warnOnce(warn: Warn, maxWarnings = MAX_WARNINGS): (warning: RaftError, subject?: string) => void {
  const given = new Set<string>();
  return (warning, subject = warning.message) => {
    if (given.has(subject) || given.size === maxWarnings) return;
    given.add(subject);
    warn(warning);
  };
}
