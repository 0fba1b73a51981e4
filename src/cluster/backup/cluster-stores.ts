import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import { isSilence } from "../../storage/inspection/hung-disk.ts";
import { StoreReader } from "../../storage/inspection/read-store.ts";
import { CopyFailure, ReaderFailure } from "../../storage/inspection/reading-child.ts";
import { delay } from "../../timers.ts";
import { MOVED_ADVICE, SILENT_ADVICE, salvageAdvice } from "../directory/advice.ts";
import type { Identity } from "../directory/identity.ts";
import { mergeIntents, settledVoters } from "../directory/intents.ts";
import { type StoredCluster, type StoredPeer, storedPeersOf } from "../directory/stored-cluster.ts";
import { mostUpToDate, readStoredLog, type StoredLog, withWatermarks } from "./stored-logs.ts";

/**
 * How many times to try while too few stores are readable. Reading fails while a peer is opening its store or writing
 * to it very fast.
 */
export const MAX_ATTEMPTS = 5;
const PAUSE_MS = 200;

/** A cluster whose stores are to be read. */
export interface FoundCluster extends StoredCluster {
  /** Why the stores in a directory may have lost writes, by the directory's path. */
  readonly doubts?: ReadonlyMap<string, string>;
}

/** A store that could not be read, or that may have lost entries. */
export interface UnusableStore {
  /** The peer that it belongs to. */
  readonly peer: PeerId;
  /** Why it was not used. */
  readonly problem: string;
  /** Present if its disk did not answer. The store may then be intact. */
  readonly isSilent?: true;
}

/** The store to back up. */
export interface Choice {
  readonly best: StoredLog;
  /** The latest term found in any of the stores. */
  readonly currentTerm: number;
  readonly identity: Identity;
  /** The voters of a cluster that is restored from it; see `settledVoters`. */
  readonly peers: readonly PeerId[];
  /** Whether a majority of the voters was read, so that `best` has every acknowledged command. */
  readonly hasMajority: boolean;
  readonly unusable: readonly UnusableStore[];
}

/** The stores of a cluster that may be running. */
export class ClusterStores {
  /** All access to the directories goes through it. `choose` closes it. */
  readonly reader: StoreReader;
  readonly #find: () => Promise<FoundCluster>;
  readonly #signal: AbortSignal | undefined;
  /** The damaged stores, with what is wrong with each. */
  readonly #broken = new Map<PeerId, string>();

  constructor(find: () => Promise<FoundCluster>, signal: AbortSignal | undefined, reader = new StoreReader(signal)) {
    this.reader = reader;
    this.#find = find;
    this.#signal = signal;
  }

  exclude({ id }: StoredLog, why: string): void {
    this.#broken.set(id, `the store of ${id}: ${why}`);
  }

  /**
   * Finds the store that has every acknowledged command.
   * @param salvage whether the best store is acceptable if there is no majority. One with a `doubt` is the last choice.
   * @throws RaftError `ERR_STORAGE_CORRUPT` if there is none; `ERR_STORAGE_FAILED` if that is only because the system
   * kept stores from being read; or a `ReaderFailure`.
   */
  choose(salvage: boolean): Promise<Choice> {
    return this.#choose(salvage).finally(() => this.reader.close());
  }

  async #choose(salvage: boolean): Promise<Choice> {
    for (let attempt = 1; ;) {
      const cluster = await this.#find();
      const { identity } = cluster;
      const peers = storedPeersOf(cluster);
      const { logs, unusable, unread } = await this.#read(cluster, peers);
      const sound = logs.filter(({ doubt }) => doubt === undefined);
      const best = mostUpToDate(sound) ?? mostUpToDate(logs);
      if (best === undefined && unusable.length === 0) {
        throw new RaftError("ERR_STORAGE_CORRUPT", "none of its peers has ever run");
      }
      // A peer that has never run has acknowledged nothing, so its store is not needed.
      const accountedFor = [...sound, ...peers.filter(({ born, absence }) => !born && absence === undefined)];
      const voters = best?.configuration.voters ?? peers.map(({ id }) => id);
      const hasMajority =
        sound.length > 0 && accountedFor.filter(({ id }) => voters.includes(id)).length >= majority(voters.length);
      // The majority may be among peers that the list lacks.
      if (!hasMajority && !isDeepStrictEqual(identity.peers, (await this.#find()).identity.peers)) continue;
      const isLast = attempt++ === MAX_ATTEMPTS;
      const noCopy = unread.find((error) => error instanceof CopyFailure);
      if (!hasMajority && noCopy !== undefined) throw noCopy;
      if (best !== undefined && (hasMajority || (salvage && isLast))) {
        const currentTerm = Math.max(...logs.map((log) => log.currentTerm));
        // A replacement may have begun while the stores were read.
        const intents = mergeIntents([identity, (await this.#find()).identity]);
        const settled = settledVoters(best.configuration, intents);
        return { best, currentTerm, identity, peers: settled, hasMajority, unusable };
      }
      if (isLast) {
        const problems = unusable.map(({ problem }) => problem).join("; ");
        const moved = peers.some(({ absence }) => absence && !isSilence(absence)) ? `${MOVED_ADVICE}. ` : "";
        const advice = adviceFor(cluster, unusable, best);
        const text = `${unusable.length} of ${peers.length} stores cannot be read: ${problems}. ${moved}${advice}`;
        const isUnread = unread.length > 0 && unread.length === unusable.length;
        throw new RaftError(isUnread ? "ERR_STORAGE_FAILED" : "ERR_STORAGE_CORRUPT", text);
      }
      await delay(PAUSE_MS);
    }
  }

  /** A log with a `doubt` is in both lists. `unread` has the errors of the stores of whose content nothing is known. */
  async #read({ identity, doubts }: FoundCluster, peers: readonly StoredPeer[]) {
    const options = { depth: "ends", reader: this.reader, hung: this.reader.hung, signal: this.#signal } as const;
    const logs: StoredLog[] = [];
    const unusable: UnusableStore[] = [];
    const unread: unknown[] = [];
    const marked = await withWatermarks(peers, this.reader);
    for (const peer of marked) {
      let problem = peer.absence?.message ?? this.#broken.get(peer.id);
      try {
        if (isSilence(peer.absence)) throw peer.absence;
        if (problem === undefined && peer.born) {
          const log = await readStoredLog(identity.cluster, peer, options);
          problem = log.doubt ?? doubts?.get(dirname(peer.path));
          logs.push({ ...log, doubt: problem });
        }
      } catch (error) {
        if (this.#signal?.aborted || (error instanceof ReaderFailure && !(error instanceof CopyFailure))) throw error;
        if ((error as RaftError).code !== "ERR_STORAGE_CORRUPT") unread.push(error);
        unusable.push({
          peer: peer.id,
          problem: (error as Error).message,
          ...(isSilence(error) && { isSilent: true }),
        });
        continue;
      }
      if (problem !== undefined) unusable.push({ peer: peer.id, problem });
    }
    // Under load, the store that is read last has the longest log. Its state may be stale (see deploy/one-state.ts),
    // which the newest state is not, so the store with that state is read once more.
    const sound = logs.filter(({ doubt }) => doubt === undefined);
    const [newest] = sound.toSorted((one, other) => other.stateIndex - one.stateIndex);
    const peer = marked.find(({ id }) => id === newest?.id);
    if (newest && peer && newest.stateIndex !== mostUpToDate(sound)?.stateIndex) {
      // If this fails, the first reading still counts for the majority.
      const again = await readStoredLog(identity.cluster, peer, options).catch(() => undefined);
      if (again !== undefined && again.doubt === undefined) logs[logs.indexOf(newest)] = again;
    }
    return { logs, unusable, unread };
  }
}

/** What to do if no majority of the stores can be read. */
function adviceFor({ present }: FoundCluster, unusable: readonly UnusableStore[], best: StoredLog | undefined): string {
  const hasSilent = unusable.some(({ isSilent }) => isSilent);
  if (best === undefined)
    return hasSilent
      ? SILENT_ADVICE
      : "No store is left to salvage. Make one readable, or restore a backup or the archive";
  const needed = `A majority of ${best.configuration.voters.join(", ")} is needed`;
  return [needed, ...(hasSilent ? [SILENT_ADVICE] : []), salvageAdvice(Object.values(present))].join(". ");
}
