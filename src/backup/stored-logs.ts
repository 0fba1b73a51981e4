import { RaftError } from "../base/errors.ts";
import { withStallLimit } from "../directory/stall-limit.ts";
import type { StoredPeer } from "../directory/stored-cluster.ts";
import { loadWatermarks } from "../directory/watermark-file.ts";
import type { Configuration } from "../raft/entry.ts";
import type { TermRun } from "../raft/log.ts";
import { compareLogs } from "../raft/log-end.ts";
import type { PeerId } from "../raft/message.ts";
import { inspectStore, type StoreInspection } from "../storage/inspection/inspect-store.ts";
import type { StoreReader } from "../storage/inspection/read-store.ts";
import { describeOlderCopy, type Watermark } from "../storage/watermark.ts";

/** How long {@link readEnds} waits for a disk. The work does not grow with the store. */
const ENDS_MS = 15_000;

/** The term, the incarnation and the end of the log in a peer's store. */
export interface StoredLog {
  readonly id: PeerId;
  readonly path: string;
  readonly currentTerm: number;
  readonly incarnation: number;
  readonly lastTerm: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The terms of its entries, and of the one before `firstIndex`. */
  readonly terms: readonly TermRun[];
  /** The latest configuration in the store, committed or not. */
  readonly configuration: Configuration;
  /**
   * Why the store may lack entries or votes that it has acknowledged, although it is readable. It then counts for no
   * majority, and only a salvage copies it.
   */
  readonly doubt?: string | undefined;
}

/** A peer with the watermark that its store must have reached. */
type MarkedPeer = StoredPeer & { readonly watermark: Watermark | undefined };

/** Adds the watermarks recorded in these peers' folders. Call it before their stores are read, which may be in use. */
export async function withWatermarks(peers: readonly StoredPeer[]): Promise<MarkedPeer[]> {
  const watermarks = await loadWatermarks(peers.flatMap(({ path, absence }) => (absence === undefined ? path : [])));
  return peers.map((peer) => ({ ...peer, watermark: watermarks[peer.store] }));
}

/**
 * Reads the store of a peer, which may be running.
 * @param options `depth` says how much of the store must be intact. Default: all of it.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the store is damaged or belongs to another peer; and as `inspectStore`
 * does.
 */
export async function readStoredLog(
  cluster: string,
  { id, path, store, watermark }: MarkedPeer,
  options: Pick<StoreInspection, "depth" | "signal" | "reader"> = {},
): Promise<StoredLog> {
  const { problems, hardState, incarnation, identity, log, configuration } = await inspectStore(path, options);
  const unsound = (why: string) =>
    new RaftError("ERR_STORAGE_CORRUPT", `the store of ${id} at ${path} cannot be used: ${why}`);
  const [problem] = problems;
  if (problem !== undefined) throw unsound(problem);
  if (identity?.cluster !== cluster || identity.peer !== id || identity.store !== store) {
    throw unsound("it belongs to another peer");
  }
  const last = log?.terms.at(-1);
  if (!hardState || incarnation === undefined || !log || !last || !configuration) {
    throw unsound("it cannot be read");
  }
  const { currentTerm } = hardState;
  const reached = { incarnation, currentTerm, lastIndex: log.lastIndex };
  const doubt = describeOlderCopy(id, reached, watermark);
  const { firstIndex, terms } = log;
  return { id, path, ...reached, firstIndex, terms, lastTerm: last.term, configuration, doubt };
}

/**
 * Like {@link readStoredLog} with the depth `ends`, for a caller that can skip a store whose disk hangs.
 * @throws RaftError also `ERR_STORAGE_FAILED`, if it does.
 */
export function readEnds(
  cluster: string,
  peer: MarkedPeer,
  reader: StoreReader,
  signal: AbortSignal | undefined,
): Promise<StoredLog> {
  return withStallLimit(`reading the store of ${peer.id} at ${peer.path}`, ENDS_MS, signal, (watch) =>
    readStoredLog(cluster, peer, { depth: "ends", reader, signal: watch.signal }),
  );
}

/** The most up-to-date of these logs (§5.4.1). Undefined if there are none. */
export function mostUpToDate(logs: readonly StoredLog[]): StoredLog | undefined {
  return [...logs].sort((one, other) => compareLogs(other, one))[0];
}
