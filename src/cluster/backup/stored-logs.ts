import { RaftError } from "../../base/errors/errors.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { TermRun } from "../../raft/log.ts";
import { compareLogs } from "../../raft/log-end.ts";
import type { PeerId } from "../../raft/message.ts";
import { inspectStore, type StoreInspection } from "../../storage/inspection/inspect-store.ts";
import type { StoreReader } from "../../storage/inspection/read-store.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import type { StoreIdentity } from "../../storage/store.ts";
import { describeLaterFormat, describeOtherStore } from "../../storage/tables/opening.ts";
import { describeOlderCopy, type Watermark } from "../../storage/watermark.ts";
import type { StoredPeer } from "../directory/stored-cluster.ts";
import { readWatermarks } from "../directory/watermark-file.ts";

/** The term, the incarnation and the end of the log in a peer's store. */
export interface StoredLog {
  readonly id: PeerId;
  readonly path: string;
  readonly currentTerm: number;
  readonly incarnation: number;
  readonly lastTerm: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The last entry that its snapshot or on-disk state includes. 0 if it has neither. */
  readonly stateIndex: number;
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
export async function withWatermarks(peers: readonly StoredPeer[], reader?: StoreReader): Promise<MarkedPeer[]> {
  const folders = peers.flatMap(({ path, born, absence }) => (born && absence === undefined ? path : []));
  const call = folders.length > 0 && reader?.call("cluster/directory/watermark-file", { readWatermarks }, folders);
  const watermarks = call ? await call : readWatermarks(folders);
  return peers.map((peer) => ({ ...peer, watermark: watermarks[peer.store] }));
}

/**
 * Applies the checks with which a peer opens its store to a report on it.
 * @param expected the identity that the store must have, if that is known.
 * @returns why the store cannot be used, and the `doubt` of a {@link StoredLog}. A peer refuses it for either.
 */
export function judgeStore(
  { problems, format, identity, incarnation, hardState, log }: StoreReport,
  expected: StoreIdentity | undefined,
  watermark: Watermark | undefined,
): { readonly problems: readonly string[]; readonly doubt?: string | undefined } {
  const refusal = describeLaterFormat(format) ?? (identity && expected && describeOtherStore(identity, expected));
  if (refusal !== undefined) return { problems: [...problems, refusal] };
  if (problems.length > 0 || !identity || incarnation === undefined || !hardState || !log) return { problems };
  const reached = { incarnation, currentTerm: hardState.currentTerm, lastIndex: log.lastIndex };
  return { problems, doubt: describeOlderCopy(identity.peer, reached, watermark) };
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
  options: Pick<StoreInspection, "depth" | "signal" | "reader" | "hung"> = {},
): Promise<StoredLog> {
  const report = await inspectStore(path, options);
  const { problems, doubt } = judgeStore(report, { cluster, peer: id, store }, watermark);
  const unsound = (why: string) =>
    new RaftError("ERR_STORAGE_CORRUPT", `the store of ${id} at ${path} cannot be used: ${why}`);
  const [problem] = problems;
  if (problem !== undefined) throw unsound(problem);
  const { hardState, incarnation, log, configuration } = report;
  const lastTerm = log?.terms.at(-1)?.term;
  if (!hardState || incarnation === undefined || !log || lastTerm === undefined || !configuration) {
    throw unsound("it cannot be read");
  }
  const { currentTerm } = hardState;
  const { firstIndex, lastIndex, terms } = log;
  const stateIndex = Math.max(report.snapshot?.index ?? 0, report.applied?.index ?? 0);
  return {
    id,
    path,
    incarnation,
    currentTerm,
    firstIndex,
    lastIndex,
    stateIndex,
    terms,
    lastTerm,
    configuration,
    doubt,
  };
}

/**
 * The most up-to-date of these logs (§5.4.1). Among equal ones, it is the one with the least to replay, since the code that
 * opens a copy may have changed. Undefined if there are none.
 */
export function mostUpToDate(logs: readonly StoredLog[]): StoredLog | undefined {
  return [...logs].sort((one, other) => compareLogs(other, one) || other.stateIndex - one.stateIndex)[0];
}
