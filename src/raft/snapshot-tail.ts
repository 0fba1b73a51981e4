import { firstPassing } from "../base/binary-search.ts";
import { isStreamed, type SnapshotInfo } from "./snapshot-info.ts";
import type { State } from "./state.ts";

/**
 * The size of a streamed snapshot is unknown, so live followers get this multiple of `snapshotTailBytes` instead. While
 * no follower lags, the tail may shrink by the same factor.
 */
const STREAMED_TAIL_FACTOR = 8;

/** Keeps entries in the log for a reader that is not a peer, such as an archiver. */
export interface LogHold {
  /** The entries after this index are kept. */
  readonly index: number;
  /** Of those that the snapshot covers, no more than the last `maxBytes` are kept for this reader. */
  readonly maxBytes: number;
}

/** The index up to which the log is compacted after a snapshot (§7). */
export function compactionIndex(state: State, info: SnapshotInfo, now: number, hold: LogHold | undefined): number {
  const index = followersIndex(state, info, now);
  if (hold === undefined || hold.index >= index) return index;
  return Math.min(index, limitSize(state, info, hold.index, hold.maxBytes));
}

/**
 * The index after which entries are kept for followers. The last `snapshotTail` entries that the snapshot
 * covers stay, for followers that are slightly behind. A leader also keeps the entries that live followers still need, up
 * to `snapshotTailMax`: they are cheaper to send than a whole state. `snapshotTailBytes` limits both.
 */
function followersIndex(state: State, info: SnapshotInfo, now: number): number {
  const { snapshotTail, snapshotTailMax, snapshotTailBytes = Number.POSITIVE_INFINITY } = state.options;
  let needed = info.index;
  let isReplicated = true;
  for (const { lastContact, matchIndex } of state.leadership?.progress.values() ?? []) {
    const isLive = now - lastContact <= state.backoff.timeoutMs[1];
    if (isLive) needed = Math.min(needed, Math.max(matchIndex, info.index - snapshotTailMax));
    isReplicated &&= matchIndex >= info.index;
  }
  const maxBytes = Math.max(snapshotTailBytes, info.bytes);
  const keepFrom = limitSize(state, info, Math.min(needed, info.index - snapshotTail), maxBytes);
  if (!isStreamed(info)) return keepFrom;
  if (needed < keepFrom) return limitSize(state, info, needed, STREAMED_TAIL_FACTOR * maxBytes);
  return isReplicated ? limitAge(state, info, keepFrom, maxBytes / STREAMED_TAIL_FACTOR) : keepFrom;
}

/** The lowest index from `keepFrom` on after which the entries up to the snapshot fit into `maxBytes`. */
function limitSize({ log }: State, info: SnapshotInfo, keepFrom: number, maxBytes: number): number {
  if (log.bytes <= maxBytes) return keepFrom;
  const minPosition = log.positionAfter(info.index) - maxBytes;
  return lowestIndex(keepFrom, info.index, (index) => log.positionAfter(index) >= minPosition);
}

/** The lowest index from `keepFrom` on after which those entries are within `streamedTailMs`, or fit into `minBytes`. */
function limitAge(state: State, info: SnapshotInfo, keepFrom: number, minBytes: number): number {
  const { log, options } = state;
  if (options.streamedTailMs === undefined) return keepFrom;
  const minTime = info.time - options.streamedTailMs * 2 ** state.backoff.level;
  const isRecent = (index: number) => log.timeAt(Math.max(log.firstIndex, index + 1)) >= minTime;
  return lowestIndex(keepFrom, limitSize(state, info, keepFrom, minBytes), isRecent);
}

/** The lowest index from `from` on that passes a monotonic test; `to` if none below it does. */
function lowestIndex(from: number, to: number, passes: (index: number) => boolean): number {
  return from === to || passes(from) ? from : firstPassing(from, to, passes);
}
