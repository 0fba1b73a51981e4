import type { Declaration } from "../../machine/release/versions.ts";
import { type Objections, reviewSnapshot } from "../../machine/state-field/review.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";
import { noveltyOf } from "./shape-check.ts";
import type { StoredVersions } from "./version-check.ts";

// The part of shape-check.ts that runs in the thread of a state machine.

/**
 * Finds `StoredVersions.objections`. It reads nothing if the store shows that the code is not new.
 * @param instance a new one of the machine.
 * @param read returns the machine's part of the store's snapshot.
 */
export function reviewStore(
  instance: AnyStateMachine,
  machine: Declaration,
  { state, runs }: Pick<StoredVersions, "state" | "runs">,
  read: () => Iterable<Uint8Array>,
): Objections | undefined {
  const store = { name: "", state, runs };
  if (state === undefined || !noveltyOf(machine, store, [store]).isNewCode) return undefined;
  return reviewSnapshot(instance, read, state.version);
}
