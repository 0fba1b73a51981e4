import type { Supervisor } from "../../../actors/app/supervisor.ts";
import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { ClusterEvent } from "../../../cluster/monitoring/cluster-event.ts";
import { majority } from "../../../raft/quorum.ts";
import { delay } from "../../../timers.ts";
import type { Port } from "../transport/port.ts";
import type { Member } from "./member.ts";

/** How long the port of a member that has removed itself stays open for the response, in milliseconds. */
const LINGER_MS = 100;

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
  /** The requests at this port to remove this member. Each resolves once its response has had time to be sent. */
  readonly #farewells = new Set<Promise<void>>();

  constructor(supervisor: Supervisor, member: Member, port: Port) {
    this.#supervisor = supervisor;
    this.member = member;
    this.port = port;
  }

  /** Sets the peer's state as of the start of its events. */
  begin({ state, currentTerm }: PeerStatus): void {
    this.member.term ||= currentTerm;
    if (state === "paused") this.member.pause.begin();
    this.#isUp = state === "up" || state === "paused";
    this.#update();
  }

  /** Handles an event of the peer. */
  take(event: ClusterEvent): void {
    switch (event.type) {
      case "up":
      case "crash":
      case "down":
      case "given-up":
      case "wedged":
        this.#isUp = event.type === "up";
        // Requests held at a paused peer are dropped when it dies.
        this.member.pause.drop();
        if (this.#farewells.size === 0) this.#update();
        break;
      case "paused":
        this.member.pause.begin();
        break;
      case "resumed":
        this.member.pause.end();
        break;
      case "reach":
        this.followLinks();
        break;
      default:
    }
  }

  /** Lets requests reach the peers that this one can reach now. `Member` makes its calls under its peer's name. */
  followLinks(): void {
    const { id } = this.member.peer;
    const links = this.#supervisor.links().filter(({ from }) => from === id);
    const open = links.filter(({ fault }) => fault !== "blocked").map(({ to }) => to);
    this.#supervisor.faults.client(id, open.length === links.length ? {} : [id, ...open]);
    const { voters } = this.#supervisor.configuration;
    this.member.isCutOff = voters.filter((one) => one === id || open.includes(one)).length < majority(voters.length);
  }

  /** Blocks or readmits clients at the port. */
  setReachable(isReachable: boolean): void {
    this.#isReachable = isReachable;
    this.#update();
  }

  /** Keeps the connections open until the outcome of this member's removal can be sent, although its peer stops. */
  outlast(removal: Promise<unknown>): void {
    const farewell = Promise.allSettled([removal]).then(async () => {
      await delay(LINGER_MS);
      this.#farewells.delete(farewell);
      if (!this.#isUp) this.#update();
    });
    this.#farewells.add(farewell);
  }

  /** Closes the port of a removed member. */
  async retire(): Promise<void> {
    await Promise.all(this.#farewells);
    await this.close();
  }

  /** Closes the port at once. */
  async close(): Promise<void> {
    await this.port.close();
    this.member.close();
  }

  #update(): void {
    this.port.setOpen(this.#isUp && this.#isReachable);
  }
}
