import type { Settings } from "../../cluster/options/settings.ts";
import { isDurable } from "../../machine/loading/load.ts";
import { storesState } from "../../machine/state-field/stores-state.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";

/** A field `state` whose snapshot has more pieces is large. Encoding these blocks a peer for up to 100 ms. */
const SMALL_PIECES = 64;
/** A state of tiny values, such as a grid of digits, can have this many times as many pieces within `SMALL_BYTES`. */
const DENSE_FACTOR = 4;
const SMALL_BYTES = 1 << 20;
/** A state of small records becomes large at about this size. */
const LARGE_BYTES = 2 << 20;
/** A state that is almost empty has no more pieces. */
const EMPTY_PIECES = 4;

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

/**
 * The `smallPieces` of the next snapshot, which the size of the last one predicts. A small state stays so unless it has grown.
 * A large one stays so unless it is almost empty, since calls would wait while the peer counted its pieces again.
 * @param awaitsTurn whether an attempt since then has shown that the state is large.
 */
export function smallPiecesAfter(
  { smallPieces }: SnapshotPolicy,
  last: { readonly bytes: number } | undefined,
  awaitsTurn: boolean,
): number | undefined {
  if (smallPieces === undefined) return undefined;
  if (awaitsTurn || (last !== undefined && last.bytes >= LARGE_BYTES)) return Math.min(smallPieces, EMPTY_PIECES);
  return last !== undefined && last.bytes < SMALL_BYTES ? DENSE_FACTOR * smallPieces : smallPieces;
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
