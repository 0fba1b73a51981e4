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
    else if ((event.type === "disk-full" || event.type === "crash") && event.error?.code === "ERR_STORAGE_FULL") {
      this.#errors.set(event.peer, event.error);
    }
  }

  /** The full disks, if they may be why calls wait: there is no leader, or no majority of the `peers` has free space. */
  trouble(peers: number, hasLeader: boolean): Trouble {
    const [cause] = this.#errors.values();
    if (cause === undefined || (hasLeader && 2 * this.#errors.size < peers)) return undefined;
    const names = [...this.#errors.keys()].sort().join(", ");
    return new RaftError("ERR_STORAGE_FULL", `the disk of ${names} is full: ${cause.message}`, { cause });
  }
}
