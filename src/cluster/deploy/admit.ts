import type { RaftError } from "../../base/errors/errors.ts";
import { isHashOf } from "../../machine/release/code-hash.ts";
import { checkCode, lastAcceptance, otherCodeError } from "./code-check.ts";
import { fileOfCode } from "./kept/kept-release.ts";
import { checkNames } from "./name-check.ts";
import { sourceOf, withStateOf } from "./one-state.ts";
import type { Release } from "./release.ts";
import { checkShape } from "./shape-check.ts";
import { checkVersions, type Replayed, replayedFrom, type StoredVersions } from "./version-check.ts";

// The one decision of a deploy. README.md has its table.

/** The terms on which a release may start. */
export interface Admission {
  /** The version of unrecorded commands: the `previous` of this start's marks. */
  readonly previous: number;
  readonly warning: RaftError | undefined;
}

/** Code that must apply its last commands before a release starts. */
export interface PreviousCode {
  readonly version: number;
  /** Its `hashOfCode`. */
  readonly code: string;
  /** The stores that took part in the last run. Another one may have kept earlier packages under the same hash. */
  readonly stores: readonly StoredVersions[];
}

/**
 * Decides whether a release may start from the stores of one cluster. It changes nothing.
 * @param voters the number of voters, including those whose stores are missing. Default: one for each store.
 * @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on.
 */
export function admit(release: Release, stores: readonly StoredVersions[], voters = stores.length): Admission {
  const { machine, checks, obstacle } = release;
  if (checks.names) checkNames(machine, stores);
  const source = sourceOf(release, stores);
  const admission = checkVersions(machine, stores, obstacle, source);
  if (checks.code) checkCode(machine, withStateOf(source, stores), voters, obstacle);
  checkPackages(release, stores);
  checkShape(release, stores);
  return admission;
}

/** The hash of the code leaves out its packages, so only the kept copy shows that they have changed. */
function checkPackages({ machine, checks, obstacle }: Release, stores: readonly StoredVersions[]): void {
  if (obstacle === undefined || obstacle.changed.length === 0) return;
  const previous = previousCodeOf({ machine, checks }, stores);
  if (previous?.version !== machine.version || !isHashOf(previous.code, machine.code)) return;
  const problem = `a package that the state machine imports has changed, but its version is still ${machine.version}, and there are commands to replay`;
  throw otherCodeError(problem, obstacle);
}

/**
 * Decides whether other code must run, and stop cleanly, before {@link admit} judges a release. It changes nothing.
 * @returns the code that has accepted the last commands, if a peer has yet to apply them. Undefined if there is none, if
 * that is the release itself, or if its run could not help.
 * @throws RaftError as `admit` does, if the release would be refused after that run too.
 */
export function previousCodeOf(release: Release, stores: readonly StoredVersions[]): PreviousCode | undefined {
  const { machine, checks } = release;
  const lastTerm = Math.max(...stores.map((store) => store.lastTerm ?? 0));
  const latest = stores.filter((store) => (store.lastTerm ?? 0) === lastTerm);
  // A peer that was absent may have commands that were never committed, so the logs of the last run come first.
  const last = lastReplayed(latest, stores) ?? lastReplayed(stores, stores);
  if (!checks.code || last?.code === undefined || last.version > machine.version) return undefined;
  const { version, code, lastCommand } = last;
  const hasOtherModules = latest.some(({ kept }) => kept?.has(fileOfCode(machine)));
  if (version === machine.version && isHashOf(code, machine.code) && !hasOtherModules) return undefined;
  if (lastCommand < lastAcceptance(machine, stores)) return undefined;
  // The commands may be those of a release before the one that wrote the newest state, on which it must not run.
  if (stores.some(({ state }) => state && state.index >= lastCommand && state.commandCode !== code)) return undefined;
  admit(release, afterRunOf(last, stores));
  return { version, code, stores: latest };
}

/** The last commands in these logs that any of the stores has yet to apply. */
function lastReplayed(logs: readonly StoredVersions[], stores: readonly StoredVersions[]): Replayed | undefined {
  const replayed = logs.flatMap((log) => replayedFrom(log, stores, 0));
  return replayed.toSorted((one, other) => one.lastCommand - other.lastCommand).at(-1);
}

/** The stores as a clean stop of the code that has accepted these commands would leave them. */
function afterRunOf({ version, code, lastCommand }: Replayed, stores: readonly StoredVersions[]): StoredVersions[] {
  const stopped = { index: lastCommand, version, commandVersion: version, ...(code && { commandCode: code }) };
  return stores.map((store) => ({
    ...store,
    state: store.state !== undefined && store.state.version > version ? store.state : stopped,
    runs: [],
    // The run writes another snapshot, which the final start reviews.
    objections: undefined,
  }));
}
