import { tagged } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import { versionNumber } from "../../machine/release/version-number.ts";
import type { Declaration, VersionRun } from "../../machine/release/versions.ts";
import type { Objections } from "../../machine/state-field/review.ts";
import { majority } from "../../raft/quorum.ts";
import type { AppliedState } from "../../storage/store.ts";
import { FOR_NEWER_STATE, IN_DEVELOPMENT } from "./advice.ts";
import type { FoundCode } from "./kept/kept-release.ts";
import { type Obstacle, withObstacle } from "./obstacle.ts";

// Decides, before a start changes anything, whether the state machine may apply what is stored.

/** The versions in one store. */
export interface StoredVersions {
  /** Names the store in errors. */
  readonly name: string;
  /** The snapshot or on-disk state from which its replica starts. Undefined for the initial state. */
  readonly state: Omit<AppliedState, "time"> | undefined;
  /** Its whole log, which may begin before that state; see `VersionScanner`. */
  readonly runs: readonly VersionRun[];
  /** The names of the last state machine that has started from it. Undefined if they are unknown, or not to be checked. */
  readonly names?: MachineNames | undefined;
  /** Whether a leader would send it the entries that it lacks. An empty learner gets a snapshot instead. Default false. */
  readonly catchesUp?: boolean;
  /** The term of its last entry. Default 0. */
  readonly lastTerm?: number | undefined;
  /** The other code in its folder; see `CodeKeeper.findOthers`. Default: none. */
  readonly kept?: ReadonlyMap<string, FoundCode> | undefined;
  /** What speaks against a start of the release from its snapshot; see shape-check.ts. Default: nothing. */
  readonly objections?: Objections | undefined;
}

/** The version of a state's format, and that of the commands after it. */
export type StateVersions = Pick<AppliedState, "version" | "commandVersion">;

/** Commands of one version that a replica would apply. */
export interface Replayed {
  readonly version: number;
  /** The `hashOfCode` that has accepted them. Undefined if it was not recorded. */
  readonly code: string | undefined;
  /** The index of the last one. */
  readonly lastCommand: number;
  readonly store: StoredVersions;
  /** Whether this start fixes their version. */
  readonly isAssumed: boolean;
}

/**
 * Checks the versions in the stores of one cluster.
 * @param obstacle see `Release`.
 * @param source see `sourceOf`. A peer that cannot apply commands which this store's state includes gets that state instead.
 * @returns see `Admission`.
 * @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on.
 */
export function checkVersions(
  machine: Declaration,
  stores: readonly StoredVersions[],
  obstacle?: Obstacle,
  source?: StoredVersions,
): { readonly previous: number; readonly warning: RaftError | undefined } {
  const { version, inheritsVersion, appliesSince } = machine;
  const oldest = inheritsVersion ? version : appliesSince;
  const recorded = stores.flatMap((store) => lastRecorded(store) ?? []);
  const previous = recorded.length > 0 ? Math.max(...recorded) : oldest;
  const replayed = stores.flatMap((store) => replayedFrom(store, stores, previous));
  const [unusable] = stores.flatMap((store) => refuseState(machine, store) ?? []);
  if (unusable !== undefined) throw withWayBack(unusable, machine, stores);
  // The advice must name the newest version that is too new, or else the oldest.
  const rank = (commands: Replayed) => (commands.version > version ? -commands.version : commands.version);
  const isInSource = ({ isAssumed, lastCommand }: Replayed) => !isAssumed && lastCommand <= (source?.state?.index ?? 0);
  for (const commands of replayed.toSorted((one, other) => rank(one) - rank(other))) {
    if (commands.version < appliesSince && isInSource(commands)) continue;
    const refusal = refuseCommands(machine, commands.version, commands.store, obstacle);
    const tag = commands.version > version ? undefined : "needs-snapshot";
    if (refusal !== undefined)
      throw tagged(new RaftError("ERR_MACHINE_MODULE", `${refusal}. Nothing was changed`), tag);
  }
  const hasEvidence = stores.some(({ state }) => state !== undefined && state.commandVersion === undefined);
  const hasHistory = version > 0 && !inheritsVersion;
  const isGuess = hasHistory && !hasEvidence && replayed.some(({ isAssumed }) => isAssumed);
  return { previous, warning: isGuess ? guessed(previous) : undefined };
}

/** Whether a replica would replay commands of this version. @param previous see `Admission`. */
export function replaysVersion(version: number, stores: readonly StoredVersions[], previous: number): boolean {
  return stores.some((store) => replayedFrom(store, stores, previous).some((commands) => commands.version === version));
}

/** How to return to a release after a minority of the peers has migrated. */
export function returnAdvice(migrated: readonly string[], release: string): string {
  const names = migrated.join(" and ");
  return `Only ${names} migrated. To return to ${release}, move the folder of ${names} away, start, and call replacePeer for each`;
}

/** Adds {@link returnAdvice} if the start would succeed without the stores whose states are too new. */
function withWayBack(refusal: RaftError, machine: Declaration, stores: readonly StoredVersions[]): RaftError {
  const newer = stores.filter(({ state }) => state !== undefined && state.version > machine.version);
  const others = stores.filter((store) => !newer.includes(store));
  const voters = (among: readonly StoredVersions[]) => among.filter(({ catchesUp }) => catchesUp).length;
  if (newer.length === 0 || voters(others) < majority(voters(stores))) return refusal;
  if (unlessThrown(() => checkVersions(machine, others)) === undefined) return refusal;
  const advice = returnAdvice(
    newer.map(({ name }) => name),
    "this release",
  );
  return new RaftError(refusal.code, `${refusal.message}. ${advice}`);
}

/** Why a state machine must not apply commands of this version to a store's state, and how to go on. Undefined if it may. */
export function refuseCommands(
  { version, appliesSince, canMigrate }: Declaration,
  commands: number,
  { name, state }: { readonly name: string; readonly state: StateVersions | undefined },
  obstacle?: Obstacle,
): string | undefined {
  const problem = `${name} has commands of version ${commands} of the state machine to replay`;
  if (commands > version) return `${problem}, but this is version ${version}. Run version ${commands} or a later one`;
  const isMigrated = canMigrate && state !== undefined && state.version > commands;
  // Earlier builds have migrated a state at their start, before its log had reached the new version.
  const isAheadOfLog = isMigrated && (state.commandVersion ?? commands) < state.version;
  if (commands < appliesSince) {
    const cover = isAheadOfLog
      ? `set appliesSince = ${commands}: the state was migrated to version ${state.version} at a start, so apply gets ` +
        "those commands with the migrated state, as it did then"
      : `keep the old rules, and set appliesSince = ${commands}`;
    // A stop alone may take no snapshot, as in a release that has accepted no command, or under an earlier build.
    const viaPrevious =
      `Start the previous release, or another that applies version ${commands}, call snapshot(), and end it with stop(). ` +
      "Then start this one";
    const advice =
      obstacle?.kind === "failed" ? `To apply them with this release, ${cover}` : `${viaPrevious}. Or ${cover}`;
    const refusal = `${problem}, but version ${version} has appliesSince = ${appliesSince} (its default is version)`;
    return `${withObstacle(refusal, obstacle)}. ${advice}. ${IN_DEVELOPMENT}`;
  }
  if (!isMigrated || isAheadOfLog) return undefined;
  return (
    `${problem}, but its state was migrated to version ${state.version} by a deploy that was then rolled back. Move its ` +
    "folder away, and replace that peer"
  );
}

/**
 * Warns if a migration includes the step of an earlier release from below `appliesSince`, which the state machine may
 * have dropped together with the rules of that version. Only the step from the version before is surely this release's.
 */
export function warnOfOldMigration(
  { version, appliesSince }: Declaration,
  from: number,
  to: number,
): RaftError | undefined {
  if (from >= appliesSince || from + 1 >= version) return undefined;
  return new RaftError(
    "ERR_MACHINE_MODULE",
    `version ${version} of the state machine has appliesSince = ${appliesSince}, but a replica must repeat an earlier release's ` +
      `migration, from version ${from} to ${to}. If migrate no longer has that step, the replica's state is now wrong: add the ` +
      "step again, and replace the peer or restore the backup anew",
  );
}

/** Why a state machine cannot start from a store's state, and how to go on. Undefined if it can. */
function refuseState(machine: Declaration, { name, state }: StoredVersions): RaftError | undefined {
  const { version, appliesSince, isDurable, canMigrate } = machine;
  if (state === undefined) return undefined;
  const problem = `the state of ${name} was written by version ${state.version} of the state machine, this is ${version}`;
  const refusal = (advice: string) => new RaftError("ERR_MACHINE_MODULE", `${problem}: ${advice}. Nothing was changed`);
  if (state.version > version) return refusal(FOR_NEWER_STATE);
  const isOutdated = state.index > 0 && versionNumber(state.version) < appliesSince;
  if (!isDurable || canMigrate || !isOutdated) return undefined;
  return refusal(`add a migrate method, which may be empty if the format is unchanged. ${IN_DEVELOPMENT}`);
}

/** The version of the last code that is known to have run on a store. */
function lastRecorded({ state, runs }: StoredVersions): number | undefined {
  const marks = runs.flatMap(({ index, mark }) =>
    typeof mark === "object" && index > (state?.index ?? 0) ? mark : [],
  );
  return marks.at(-1)?.version ?? state?.commandVersion ?? (state && versionNumber(state.version));
}

/** The commands in a store's log that its own replica, or one that lags, has yet to apply. */
export function replayedFrom(store: StoredVersions, stores: readonly StoredVersions[], previous: number): Replayed[] {
  const appliedBy = ({ state }: StoredVersions) => state?.index ?? 0;
  return store.runs.flatMap((run, at) => {
    const reader = [store, ...stores.filter(({ catchesUp }) => catchesUp)].find(
      (one) => appliedBy(one) < run.lastCommand,
    );
    if (reader === undefined) return [];
    const { mark, lastCommand } = run;
    if (typeof mark === "object") {
      return { version: mark.version, code: mark.code, lastCommand, store: reader, isAssumed: false };
    }
    // The mark of the first run was compacted. The state has its version, unless a later run had begun by then.
    const recorder = [store, reader].find(
      (one) => appliedBy(one) < (store.runs[at + 1]?.index ?? Number.POSITIVE_INFINITY),
    );
    const known = appliedBy(recorder ?? store) >= run.index ? recorder?.state : undefined;
    const version = known?.commandVersion ?? nextMark(stores, lastCommand);
    const code = known?.commandCode;
    return { version: version ?? previous, code, lastCommand, store: reader, isAssumed: version === undefined };
  });
}

/** The `previous` of the first mark after an entry, in any log. */
function nextMark(stores: readonly StoredVersions[], after: number): number | undefined {
  const marks = stores.flatMap(({ runs }) =>
    runs.flatMap(({ index, mark }) => (typeof mark === "object" && index > after ? { index, ...mark } : [])),
  );
  return marks.sort((one, other) => one.index - other.index)[0]?.previous;
}

function guessed(version: number): RaftError {
  return new RaftError(
    "ERR_MACHINE_MODULE",
    "the log has commands from a release of flotilla that did not record the state machine's version, and there is no " +
      `snapshot that shows it. From now on they count as version ${version}`,
  );
}
