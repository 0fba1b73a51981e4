import type { Supervisor } from "../../../actors/app/supervisor.ts";
import type { ClusterEvent } from "../../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../../raft/message.ts";
import { Tokens } from "../auth/tokens.ts";
import type { EtcdQuery } from "../machine.ts";
import { Alarms } from "./alarms.ts";
import { Claims } from "./claims.ts";
import { Compactor } from "./compactor.ts";
import { Lessor } from "./lessor.ts";

const STATUS: EtcdQuery = ["Status", new Uint8Array(), null];
/** The events that are no sign of an outage. */
const ROUTINE_EVENTS = new Set<ClusterEvent["type"]>(["trace", "applied", "snapshot", "scrub", "verify"]);

/**
 * The state of an etcd cluster that is not in its log. All servers of a cluster share one instance: with two, each would
 * revoke the leases that are renewed at the other, and accept the tokens that the other has invalidated.
 */
export class ClusterState {
  static readonly #served = new WeakMap<Supervisor, ClusterState>();
  readonly lessor: Lessor;
  readonly compactor: Compactor;
  readonly claims: Claims;
  readonly alarms = new Alarms();
  readonly tokens = new Tokens();
  /** The peer URLs that clients gave for the members that they added. They are only listed, never connected to. */
  readonly peerUrls = new Map<PeerId, readonly string[]>();
  readonly #supervisor: Supervisor;
  readonly #released = new AbortController();
  #servers = 0;

  /** Returns the state for a further server of the cluster, which must {@link release} it once. */
  static acquire(supervisor: Supervisor): ClusterState {
    const state = ClusterState.#served.getOrInsertComputed(supervisor, () => new ClusterState(supervisor));
    state.#servers++;
    return state;
  }

  private constructor(supervisor: Supervisor) {
    this.#supervisor = supervisor;
    // These sessions belong to no member, so they reach the leader whichever members are down or partitioned.
    this.lessor = new Lessor(supervisor.session(), (signal) => confirmLeader(supervisor, signal));
    this.compactor = new Compactor(supervisor.session());
    this.claims = new Claims(supervisor.session());
    this.#follow();
  }

  /** After the last server no lease expires, since no client can renew one. */
  release(): void {
    if (--this.#servers > 0) return;
    ClusterState.#served.delete(this.#supervisor);
    this.#released.abort();
    this.lessor.close();
  }

  async #follow(): Promise<void> {
    for await (const event of this.#supervisor.events({ signal: this.#released.signal })) {
      if (event.type === "leader") this.lessor.onLeader(event.term);
      else if (!ROUTINE_EVENTS.has(event.type)) this.lessor.suspectOutage();
    }
  }
}

/** See `ConfirmLeader`. The term is read from shared memory, since the leader's event may arrive after the answer. */
async function confirmLeader(supervisor: Supervisor, signal: AbortSignal): Promise<number> {
  await supervisor.query(STATUS, { signal, timeoutMs: Number.POSITIVE_INFINITY });
  const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
  return Math.max(0, ...statuses.map(({ role, currentTerm }) => (role === "leader" ? currentTerm : 0)));
}
