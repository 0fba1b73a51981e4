import { RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";
import { agreeing } from "../../base/quantities.ts";
import type { PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";
import type { ClusterEvent } from "../monitoring/cluster-event.ts";
import { type ReplayProgress, replayCause } from "../monitoring/replay-tracker.ts";
import type { CallOptions } from "./call.ts";

/** Why calls get no answer at present. Undefined if no reason is known. */
export type StallCause = RaftError | undefined;

/** The long replays, if they may be why a call waits. Only the leader answers a command, but any peer a query. */
export function replayStall(
  replays: readonly ReplayProgress[],
  kind: CallOptions["kind"],
  leader: PeerId | undefined,
): StallCause {
  const isUnaffected = kind === "propose" && leader !== undefined && replays.every(({ id }) => id !== leader);
  return isUnaffected ? undefined : replayCause(replays);
}

/** The states of a disk that pass without a restart by hand. */
const DISK_STATES: Partial<Record<RaftErrorCode, string>> = {
  ERR_STORAGE_FULL: "full",
  ERR_DIRECTORY_ABSENT: "absent",
};

/** The peers whose disks are full or absent, or that are no longer restarted, by their events. */
export class PeerFailures {
  readonly #errors = new Map<PeerId, RaftError>();
  /** The peers whose entry in `#errors` is that of a `given-up` event. */
  readonly #givenUp = new Set<PeerId>();
  /** The peers that have ever been up. Undefined if the events begin after the start. */
  readonly #wereUp: Set<PeerId> | undefined;

  constructor({ hasStarted = false } = {}) {
    this.#wereUp = hasStarted ? undefined : new Set();
  }

  note(event: ClusterEvent): void {
    const before = this.#errors.get(event.peer);
    if (event.type === "up") this.#wereUp?.add(event.peer);
    if (event.type === "up" || event.type === "down") this.#errors.delete(event.peer);
    else if (event.type === "membership" && event.change === "removed") this.#errors.delete(event.peer);
    else if (event.type === "directory-absent" || event.type === "given-up") this.#errors.set(event.peer, event.error);
    else if (event.type === "wedged" && event.error !== undefined) this.#errors.set(event.peer, event.error);
    else if ((event.type === "disk-full" || event.type === "crash") && event.error?.code === "ERR_STORAGE_FULL") {
      this.#errors.set(event.peer, event.error);
    }
    if (event.type === "given-up") this.#givenUp.add(event.peer);
    else if (this.#errors.get(event.peer) !== before) this.#givenUp.delete(event.peer);
  }

  /** See `Backend.givenUpCause`. */
  givenUpCause(voters: readonly PeerId[]): StallCause {
    if (isQuorum(voters, (peer) => !this.#givenUp.has(peer))) return undefined;
    // A start that never had a majority rejects with the cause.
    if (!isQuorum(voters, (peer) => this.#wereUp?.has(peer) ?? true)) return undefined;
    return this.stallCause(
      voters.filter((peer) => this.#givenUp.has(peer)),
      false,
    );
  }

  /** The voters' failures, if they may be why calls wait: there is no leader, or no majority is free of them. */
  stallCause(voters: readonly PeerId[], hasLeader: boolean): StallCause {
    const failed = [...this.#errors].filter(([peer]) => voters.includes(peer));
    // A disk comes first, since sessions and purges go by its code.
    const cause = (failed.find(([, { code }]) => code in DISK_STATES) ?? failed[0])?.[1];
    if (cause === undefined || (hasLeader && 2 * failed.length < voters.length)) return undefined;
    if (cause.code === "ERR_STORAGE_CORRUPT") return cause;
    const peers = failed.flatMap(([peer, { code }]) => (code === cause.code ? [peer] : [])).sort();
    const names = peers.join(", ");
    const state = DISK_STATES[cause.code];
    const what =
      state === undefined
        ? `${names} ${agreeing(peers.length, "has", "have")} failed`
        : `the disk of ${names} is ${state}`;
    return new RaftError(cause.code, `${what}: ${cause.message}`, { cause });
  }
}
