import { isHashOf } from "../../machine/release/code-hash.ts";
import type { Release } from "./release.ts";
import { replayedFrom, type StoredVersions } from "./version-check.ts";

/*
 * A machine whose field `state` flotilla stores converts a snapshot of other code as it loads that: it fills in new keys,
 * and migrates. The result depends on the entry of the snapshot:
 *
 * 1. Deposits are the entries 41 to 50. p1 has a snapshot of entry 50, and p2 one of entry 40.
 * 2. A deploy adds the key `count`, which each deposit increments.
 * 3. p1 fills in 0. p2 fills in 0, replays the deposits, and has 10.
 *
 * So all peers continue from one state; see one-state.ts. The decision does not look into the snapshots, so any other
 * code counts as a conversion. That costs at most the transfer of a state that is small.
 */

/** Whether a store's state may be converted now, or another peer may have converted a later one. */
export function mayConvert({ machine }: Release, { state }: StoredVersions, logs: readonly StoredVersions[]): boolean {
  if (!machine.storesState) return false;
  const isOther = (version: number | undefined, code: string | undefined) =>
    version !== machine.version || !isHashOf(code, machine.code);
  if (state && (state.version !== machine.version || isOther(state.commandVersion, state.commandCode))) return true;
  const later = logs.flatMap(({ runs }) => runs).filter(({ index }) => index > (state?.index ?? 0));
  return later.some(({ mark }) => typeof mark === "object" && isOther(mark.version, mark.code));
}

/** Whether the source replays commands of an earlier version after its conversion, so that no other state leads to its own. */
export function convertsEarly({ machine }: Release, source: StoredVersions, logs: readonly StoredVersions[]): boolean {
  if (!machine.storesState) return false;
  const replayed = logs.flatMap((log) => replayedFrom(log, [source], machine.appliesSince));
  return replayed.some(
    ({ version, lastCommand }) => version < machine.version && lastCommand > (source.state?.index ?? 0),
  );
}
