import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import type { ClusterEvent } from "../shared/protocol.ts";

/** Why calls get no answer at present. Undefined if no reason is known. */
export type Trouble = RaftError | undefined;

/** The peers whose disks are full, by their events. */
export class FullDisks {
  readonly #errors = new Map<PeerId, RaftError>();

  note(event: ClusterEvent): void {
    if (event.type === "up" || event.type === "down") this.#errors.delete(event.peer);
    else if (event.type === "membership" && event.change === "removed") this.#errors.delete(event.peer);
    else if ((event.type === "disk-full" || event.type === "crash") && event.error?.code === "ERR_STORAGE_FULL") {
      this.#errors.set(event.peer, event.error);
    }
  }

  /** The voters' full disks, if they may be why calls wait: there is no leader, or no majority has free space. */
  trouble(voters: readonly PeerId[], hasLeader: boolean): Trouble {
    const full = [...this.#errors].filter(([peer]) => voters.includes(peer));
    const cause = full[0]?.[1];
    if (cause === undefined || (hasLeader && 2 * full.length < voters.length)) return undefined;
    const names = full
      .map(([peer]) => peer)
      .sort()
      .join(", ");
    return new RaftError("ERR_STORAGE_FULL", `the disk of ${names} is full: ${cause.message}`, { cause });
  }
}
