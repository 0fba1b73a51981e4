import type { ClusterEvent } from "../../actors/shared/protocol.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { Supervisor } from "../../actors/supervisor.ts";
import type { Port } from "../transport/port.ts";
import type { Member } from "./member.ts";

/**
 * A member and its port. The port mirrors the peer's state to clients: connections are dropped while its thread is
 * down, nothing is answered while it is paused, and requests reach only the peers that this one can reach.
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

  /** Sets the peer's state as of the start of its events. */
  begin({ state, currentTerm }: PeerStatus): void {
    this.member.term ||= currentTerm;
    if (state === "paused") this.member.pause.begin();
  }

  /** Handles an event of the peer. */
  take(event: ClusterEvent): void {
    switch (event.type) {
      case "up":
      case "crash":
      case "down":
      case "given-up":
        this.#isUp = event.type === "up";
        // Requests held at a paused peer die with it.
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
        // `Member` makes its calls under its peer's name. `faults.heal()` removes this rule once the peer can reach all
        // others again.
        this.#supervisor.faults.client(event.peer, [event.peer, ...event.peers]);
        break;
      default:
    }
  }

  /** Blocks or readmits clients at the port. */
  setReachable(isReachable: boolean): void {
    this.#isReachable = isReachable;
    this.port.setOpen(this.#isUp && isReachable);
  }
}
