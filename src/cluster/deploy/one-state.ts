import { findOtherCode } from "./code-check.ts";
import { convertsEarly, mayConvert } from "./conversion.ts";
import type { Release } from "./release.ts";
import { replayedFrom, type StoredVersions } from "./version-check.ts";

/*
 * The peers' snapshots are staggered, so after a kill each has another part of the log to replay. If the code has changed,
 * they end with different states:
 *
 * 1. Deposits of 100 are the entries 41 to 50. p1 has a snapshot of entry 50, and p2 one of entry 40.
 * 2. A start with `checkReplay: false` adds a fee of 1.
 * 3. p1 restores 1,000. p2 replays the deposits, and has 990.
 *
 * So a start has a source: the voter with the newest state, which replays least. A state from which the replay could end
 * otherwise is stale. Its peer applies nothing until a leader's snapshot has replaced it; see raft/stale-state.ts.
 *
 * No record says which states are stale. A stale state does not advance, so after a kill the source's state or one that
 * descends from it is still the newest, and the next start decides alike. If the source may have replayed commands with
 * another outcome, the marks of the start say `accepts`. Those show later starts that a state from before them, such as that
 * of a peer that was absent, cannot be brought up to date from the log.
 *
 * Invariant: a peer applies entries only to the source's state, or to one that the log turns into the same.
 */

/** What a peer must do so that all have one state. */
export interface OneState {
  /** See `RaftOptions.minStateIndex`. 0 if the peer may continue from its own state. */
  readonly minStateIndex: number;
  /** See `VersionMark.accepts`. */
  readonly accepts: boolean;
}

/**
 * The store from whose state the cluster continues. It is a voter's, since only a leader sends its state.
 * @returns undefined if every voter has commands in its log that the release refuses.
 */
export function sourceOf({ machine, checks }: Release, stores: readonly StoredVersions[]): StoredVersions | undefined {
  return stores
    .filter((store) => store.catchesUp && !(checks.code && findOtherCode(machine, [store]).length > 0))
    .sort((one, other) => indexOf(other) - indexOf(one))
    .at(0);
}

/** The stores as they will be once those behind the source have its state. They then replay nothing before it. */
export function withStateOf(source: StoredVersions | undefined, stores: readonly StoredVersions[]): StoredVersions[] {
  return stores.map((store) =>
    source && indexOf(store) < indexOf(source) ? { ...store, state: source.state } : store,
  );
}

/**
 * Decides whether a store's state is stale.
 * @param stores all that are known, including `store`.
 */
export function oneStateFor(
  release: Release,
  store: StoredVersions,
  source: StoredVersions,
  stores: readonly StoredVersions[],
): OneState {
  const accepts = !release.checks.code || precedesAcceptance(source, stores) || convertsEarly(release, source, stores);
  const [own, common] = [indexOf(store), indexOf(source)];
  const isStale = own !== common && mayReplayOtherwise(release, own < common ? store : source, stores);
  // A learner or a peer that opens late may be ahead of the source, and a state never goes back.
  return { accepts, minStateIndex: isStale ? Math.max(common, own + 1) : 0 };
}

/** Whether a replay from a store's state could give another state than a peer has stored for a later entry. */
function mayReplayOtherwise(release: Release, from: StoredVersions, logs: readonly StoredVersions[]): boolean {
  const { machine, checks } = release;
  if (precedesAcceptance(from, logs) || mayConvert(release, from, logs)) return true;
  if (logs.some((log) => findOtherCode(machine, [{ ...log, state: from.state }]).length > 0)) return true;
  const replayed = logs.flatMap((log) => replayedFrom(log, [{ ...from, catchesUp: true }], machine.appliesSince));
  if (replayed.some(({ version, lastCommand }) => version < machine.appliesSince && lastCommand > indexOf(from)))
    return true;
  if (checks.code) return false;
  // The start may accept a change that the hash misses, such as that of a package.
  return logs.some(({ runs }) => runs.some(({ lastCommand }) => lastCommand > indexOf(from)));
}

/** Whether a start has accepted other results while this store was absent. Its evidence then has the former ones. */
export function hasMissedAcceptance(store: StoredVersions, stores: readonly StoredVersions[]): boolean {
  return precedesAcceptance(store, stores) && !precedesAcceptance(store, [store]);
}

function precedesAcceptance(store: StoredVersions, logs: readonly StoredVersions[]): boolean {
  return logs.some(({ runs }) =>
    runs.some(({ index, mark }) => typeof mark === "object" && mark.accepts && index > indexOf(store)),
  );
}

/** The last entry of a store's state, or 0. */
export function indexOf({ state }: Pick<StoredVersions, "state">): number {
  return state?.index ?? 0;
}
