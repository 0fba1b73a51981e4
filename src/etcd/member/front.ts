import type { ClusterEvent } from "../../actors/shared/protocol.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { Supervisor } from "../../actors/supervisor.ts";
import type { Port } from "../transport/port.ts";
import type { Member } from "./member.ts";

/**
 * A member with its port. Clients see there what happens to the peer: while its thread is down there are no connections, while it is
 * paused nothing is answered, and what they ask reaches only the peers that this one reaches.
 */
export class Front {
  readonly member: Member;
  readonly port: Port;
  readonly #supervisor: Supervisor;
  #isUp = true;
  #isReachable = true;

  constructor(supervisor: Supervisor, member: Member, port: Port) {
    this.#supervisor = supervisor;
    this.member = member;
    this.port = port;
  }

  /** What the peer does when its events begin. */
  begin({ state, currentTerm }: PeerStatus): void {
    this.member.term ||= currentTerm;
    if (state === "paused") this.member.pause.begin();
  }

  /** Something has happened to the peer. */
  take(event: ClusterEvent): void {
    switch (event.type) {
      case "up":
      case "crash":
      case "down":
      case "given-up":
        this.#isUp = event.type === "up";
        // What has waited at a paused peer ends with it.
        this.member.pause.drop();
        this.port.setOpen(this.#isUp && this.#isReachable);
        break;
      case "paused":
        this.member.pause.begin();
        break;
      case "resumed":
        this.member.pause.end();
        break;
      case "reach":
        // `Member` makes its calls under the name of its peer. `faults.heal()` removes this rule, when the peer reaches all others again.
        this.#supervisor.faults.client(event.peer, [event.peer, ...event.peers]);
        break;
      default:
    }
  }

  /** Keeps clients from the port, or lets them in again. */
  setReachable(isReachable: boolean): void {
    this.#isReachable = isReachable;
    this.port.setOpen(this.#isUp && isReachable);
  }
}
