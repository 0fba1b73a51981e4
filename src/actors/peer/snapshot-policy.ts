import type { Settings } from "../../cluster/options/settings.ts";
import { isDurable } from "../../machine/loading/load.ts";
import { storesState } from "../../machine/state-field/stores-state.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";

/** A field `state` whose snapshot has more pieces is large. Encoding these blocks a peer for about 30 ms. */
const SMALL_PIECES = 64;
/** A state of tiny values, such as a grid of digits, can have this many times as many pieces within `SMALL_BYTES`. */
const DENSE_FACTOR = 4;
const SMALL_BYTES = 1 << 20;

/** How a peer schedules its periodic snapshots. */
export interface SnapshotPolicy {
  /** The number of entries between snapshots. 0: only on request. */
  readonly every: number;
  /** Whether the cost of a replay moves a snapshot ahead or back; see snapshot-spacing.ts. Default false. */
  readonly isSpaced?: boolean;
  /**
   * Set if flotilla stores the machine's field `state`. A snapshot with more pieces is streamed to the store, and takes
   * turns with those of the other peers; see snapshot-turns.ts.
   */
  readonly smallPieces?: number;
}

/** The `smallPieces` of the next snapshot. A state whose last one was small stays so unless it has grown. */
export function smallPiecesAfter({ smallPieces }: SnapshotPolicy, last: { readonly bytes: number } | undefined) {
  return smallPieces && last !== undefined && last.bytes < SMALL_BYTES ? DENSE_FACTOR * smallPieces : smallPieces;
}

/** The policy of a cluster with these settings. */
export function snapshotPolicy(
  { snapshotEvery, spacesSnapshots }: Pick<Settings, "snapshotEvery"> & { spacesSnapshots?: boolean | undefined },
  machine: AnyStateMachine,
  smallPieces = SMALL_PIECES,
): SnapshotPolicy {
  return {
    every: snapshotEvery,
    isSpaced: spacesSnapshots === true && !isDurable(machine),
    ...(storesState(machine) && { smallPieces }),
  };
}
