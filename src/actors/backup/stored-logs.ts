import { RaftError } from "../../base/errors.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { inspectStore, type StoreInspection } from "../../storage/inspection/inspect-store.ts";
import type { PeerDirectory } from "../directory/directory.ts";
import { withStallLimit } from "../shared/stall-limit.ts";

/** How long {@link readEnds} waits for a disk. The work does not grow with the store. */
const ENDS_MS = 15_000;

/** The term, the incarnation and the end of the log in a peer's store. */
export interface StoredLog {
  readonly id: PeerId;
  readonly path: string;
  readonly currentTerm: number;
  readonly incarnation: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The latest configuration in the store, committed or not. */
  readonly configuration: Configuration;
  /**
   * Why the store may lack entries or votes that it has acknowledged, although it is readable. It then counts for no
   * majority, and only a salvage copies it.
   */
  readonly doubt?: string | undefined;
}

/**
 * Reads the store of a peer, which may be running.
 * @param options `depth` says how much of the store must be intact. Default: all of it.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the store is damaged or belongs to another peer; and as `inspectStore`
 * does.
 */
export async function readStoredLog(
  cluster: string,
  { id, path, store }: Pick<PeerDirectory, "id" | "path" | "store">,
  options: Pick<StoreInspection, "depth" | "signal"> = {},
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
  return { id, path, currentTerm, incarnation, lastTerm: last.term, lastIndex: log.lastIndex, configuration };
}

/**
 * Like {@link readStoredLog} with the depth `ends`, for a caller that can do without a store whose disk hangs.
 * @throws RaftError also `ERR_STORAGE_FAILED`, if it does.
 */
export function readEnds(
  cluster: string,
  peer: Pick<PeerDirectory, "id" | "path" | "store">,
  signal: AbortSignal | undefined,
): Promise<StoredLog> {
  return withStallLimit(`reading the store of ${peer.id} at ${peer.path}`, ENDS_MS, signal, (watch) =>
    readStoredLog(cluster, peer, { depth: "ends", signal: watch.signal }),
  );
}

/** The most up-to-date of these logs (§5.4.1). Undefined if there are none. */
export function mostUpToDate(logs: readonly StoredLog[]): StoredLog | undefined {
  return [...logs].sort((one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex)[0];
}
