import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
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

/** The peers whose disks are full or absent, or whose stores are damaged, by their events. */
export class DiskFailures {
  readonly #errors = new Map<PeerId, RaftError>();

  note(event: ClusterEvent): void {
    if (event.type === "up" || event.type === "down") this.#errors.delete(event.peer);
    else if (event.type === "membership" && event.change === "removed") this.#errors.delete(event.peer);
    else if (event.type === "directory-absent") this.#errors.set(event.peer, event.error);
    else if ((event.type === "disk-full" || event.type === "crash") && event.error?.code === "ERR_STORAGE_FULL") {
      this.#errors.set(event.peer, event.error);
    } else if (event.type === "given-up" && event.error.code === "ERR_STORAGE_CORRUPT") {
      this.#errors.set(event.peer, event.error);
    }
  }

  /** The voters' disks, if they may be why calls wait: there is no leader, or no majority has a usable one. */
  stallCause(voters: readonly PeerId[], hasLeader: boolean): StallCause {
    const failed = [...this.#errors].filter(([peer]) => voters.includes(peer));
    const cause = failed[0]?.[1];
    if (cause === undefined || (hasLeader && 2 * failed.length < voters.length)) return undefined;
    if (cause.code === "ERR_STORAGE_CORRUPT") return cause;
    const names = failed
      .flatMap(([peer, { code }]) => (code === cause.code ? [peer] : []))
      .sort()
      .join(", ");
    const state = cause.code === "ERR_STORAGE_FULL" ? "full" : "absent";
    return new RaftError(cause.code, `the disk of ${names} is ${state}: ${cause.message}`, { cause });
  }
}
