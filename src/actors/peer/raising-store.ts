import { lastCommandIn, markIn, type VersionRun } from "../../machine/versions.ts";
import type { Save } from "../../raft/effects.ts";
import type { MachineChange, PeerStore } from "../../storage/store.ts";

/**
 * Wraps the store of a user's state machine, so that its format is raised before it holds a command or a state that
 * depends on a secret. A peer raises it anyway when it is up, but one that has yet to migrate may get those earlier.
 * A mark alone raises nothing, so a start that fails to migrate leaves the store to the previous release.
 * @param runs those of the store's log.
 */
export function raisingStore(store: PeerStore, runs: readonly VersionRun[], raiseFormat: () => void): PeerStore {
  let mark = runs.at(-1)?.mark;
  let isRaised = false;
  const needsFormat = ({ snapshot, batches }: Save, change: MachineChange | undefined) => {
    if (snapshot?.commandCode !== undefined || change?.applied.commandCode !== undefined) return true;
    for (const batch of batches) {
      mark = markIn(batch) ?? mark;
      if (typeof mark === "object" && mark.code !== undefined && lastCommandIn(batch) > 0) return true;
    }
    return false;
  };
  return {
    ...store,
    save(save, change) {
      if (!isRaised && needsFormat(save, change)) {
        raiseFormat();
        isRaised = true;
      }
      store.save(save, change);
    },
  };
}
