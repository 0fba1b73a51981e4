import { RaftError } from "../../../base/errors/errors.ts";
import { type Clock, NODE_CLOCK, sleep } from "../../../base/time/clock.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { Settings } from "../../../cluster/options/settings.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { Configuration } from "../../../raft/entry.ts";
import type { PeerId } from "../../../raft/message.ts";
import { isQuorum, majority } from "../../../raft/quorum.ts";
import type { AdminAnswer, AdminRequest } from "../../shared/protocol.ts";
import type { StatusTable } from "../../shared/status-table.ts";
import type { Obstacle, Operation } from "../operation.ts";
import type { PeerLifecycle } from "./peer-lifecycle.ts";

/** The longest that a peer's stop is delayed by each step of a leadership transfer, whatever the election timeout. */
const MAX_HANDOVER_MS = 1_000;

/** How long a traced cluster's stop waits for the leader's answer, and then for the followers to apply its commits. */
const APPLY_MS = 1_000;

/** How long followers are given to store deferred entries. One that is cut off never does. */
const CATCH_UP_MS = 50;

export interface LeadershipOptions {
  /** The peers that the supervisor runs now. */
  readonly peers: ReadonlyMap<PeerId, Pick<PeerLifecycle, "isUp" | "isStarting" | "electionTimeoutMs" | "administer">>;
  readonly statusTable: StatusTable;
  readonly settings: Pick<Settings, "heartbeatMs" | "electionMs">;
  /** The latest configuration that is known to be committed. */
  readonly configuration: () => Configuration;
  readonly emit: (event: EventData) => void;
  /** Default: real time. */
  readonly clock?: Clock;
}

/** Finds the leader, passes requests to it, and transfers the leadership. */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #clock: Clock;
  /** The latest term in which a leader was seen. A leader of an earlier one has not yet learned that it was deposed. */
  #term = 0;

  constructor(options: LeadershipOptions) {
    this.#options = options;
    this.#clock = options.clock ?? NODE_CLOCK;
  }

  /** The leader, if its thread is up. */
  get leader(): PeerId | undefined {
    let leader: PeerId | undefined;
    for (const id of this.#options.peers.keys()) {
      const { role, currentTerm, state } = this.#options.statusTable.status(id);
      if (role !== "leader" || currentTerm < this.#term) continue;
      this.#term = currentTerm;
      leader = state === "up" ? id : undefined;
    }
    return leader;
  }

  isUp(id: PeerId): boolean {
    return this.#options.peers.has(id) && this.#options.statusTable.status(id).state === "up";
  }

  /** Whether a peer is up, or will be without an operator. */
  isAvailable(id: PeerId): boolean {
    return this.isUp(id) || this.#options.peers.get(id)?.isStarting === true;
  }

  /** Passes a request to the leader. `not-leader` also means that there is none, or that it has not answered in time. */
  ask(request: AdminRequest): Promise<AdminAnswer> {
    return this.#askLeader(this.leader, request, this.#answerMs);
  }

  /** What a member has to wait for until it has caught up. */
  async lagOf(id: PeerId): Promise<Obstacle> {
    // A leader keeps no progress for itself.
    return this.leader === id ? undefined : describe(await this.ask({ type: "caught-up", peer: id }), id);
  }

  /** @param leader the latest value of `leader`. Reading it again could find the successor of the one that is meant. */
  async #askLeader(leader: PeerId | undefined, request: AdminRequest, timeoutMs: number): Promise<AdminAnswer> {
    const peer = leader === undefined ? undefined : this.#options.peers.get(leader);
    return peer === undefined ? "not-leader" : peer.administer(request, this.#term, timeoutMs);
  }

  /** @throws RaftError `ERR_MEMBERSHIP` unless a majority of these voters is up or starting. */
  checkQuorum(operation: Operation, voters = this.#options.configuration().voters): void {
    if (isQuorum(voters, (id) => this.isAvailable(id))) return;
    const missing = voters.filter((id) => !this.isAvailable(id)).join(", ");
    throw operation.refusal(
      `it needs ${majority(voters.length)} of the voters ${voters.join(", ")}, but these are not running: ${missing}. ` +
        "Start or resume them, or replace them while a majority is up",
    );
  }

  /**
   * Makes another voter the leader.
   * @param to default: the voter that is furthest ahead.
   * @returns the new leader.
   */
  async transfer(operation: Operation, to: PeerId | undefined): Promise<PeerId> {
    let from: PeerId | undefined;
    let leader: PeerId | undefined;
    await operation.until(async () => {
      ({ leader } = this);
      from ??= leader;
      if (leader !== undefined && (to === undefined ? leader !== from : leader === to)) return undefined;
      this.#checkTarget(operation, from, to);
      this.checkQuorum(operation);
      const answer = await this.#askLeader(leader, { type: "transfer", to }, this.#answerMs);
      return describe(answer, to ?? "a voter") ?? `${to ?? "a voter"} to be elected`;
    });
    const successor = leader as PeerId;
    if (from !== undefined && from !== successor) this.#options.emit({ type: "transfer", peer: from, to: successor });
    return successor;
  }

  /**
   * Before a peer is stopped: if it leads and the other voters form a majority without it, transfers the leadership to
   * one of them. This is only an optimisation, so its timeout is short.
   */
  async handOver(id: PeerId): Promise<void> {
    const { settings, emit } = this.#options;
    const hasSuccessor = () => this.hasMajorityWithout(id);
    const began = this.#clock.now();
    const isWithin = (ms: number) => this.#clock.now() < began + Math.min(ms, this.#patienceMs);
    let hasBegun = false;
    while (!hasBegun && this.leader === id && hasSuccessor() && isWithin(2 * settings.heartbeatMs)) {
      hasBegun = (await this.#askLeader(id, { type: "transfer", to: undefined }, this.#patienceMs)) === undefined;
      await sleep(this.#clock, 1);
    }
    if (!hasBegun) return;
    await this.#briefly(() => !hasSuccessor() || (this.leader ?? id) !== id);
    const { leader } = this;
    if (leader === undefined || leader === id) return;
    emit({ type: "transfer", peer: id, to: leader });
    await this.drain(id);
  }

  /** Whether a majority of the voters is up without this peer. One that is being stopped does not count. */
  hasMajorityWithout(id: PeerId | undefined): boolean {
    const { configuration, peers } = this.#options;
    return isQuorum(configuration().voters, (voter) => voter !== id && peers.get(voter)?.isUp === true);
  }

  /**
   * Ends a peer's thread, unless the quorum depends on it. A leader hands over first, so that no call is cut short.
   * `end` is called synchronously after the last check, so two callers cannot each rely on the other's peer.
   * @returns whether `end` was called.
   */
  async endIfSpare(id: PeerId, end: () => Promise<void>): Promise<boolean> {
    await this.handOver(id);
    if (this.#options.configuration().voters.includes(id) && !this.hasMajorityWithout(id)) return false;
    await end();
    return true;
  }

  /**
   * Lets a former leader answer the commands that it has appended, and refuse those that were in flight to it. If it
   * were stopped at once, their outcome would be unknown.
   */
  async drain(id: PeerId): Promise<void> {
    const { statusTable, settings } = this.#options;
    if (!this.isUp(id)) return;
    const { lastIndex } = statusTable.status(id);
    await sleep(this.#clock, Math.min(settings.heartbeatMs, MAX_HANDOVER_MS));
    await this.#briefly(() => !this.isUp(id) || statusTable.status(id).lastApplied >= lastIndex);
  }

  /** Has the leader send what it has deferred, and waits briefly until these peers know of all its commits, or are down. */
  async catchUpFollowers(ids = [...this.#options.peers.keys()]): Promise<void> {
    const { statusTable } = this.#options;
    const { leader } = this;
    if (leader === undefined) return;
    const { commitIndex } = statusTable.status(leader);
    const isDone = () => ids.every((id) => !this.isUp(id) || statusTable.status(id).commitIndex >= commitIndex);
    if (isDone()) return;
    await this.#askLeader(leader, { type: "send-deferred" }, CATCH_UP_MS);
    await this.#briefly(isDone, CATCH_UP_MS);
  }

  /** Waits until the running peers that the leader `reaches` have applied all its commits, or for a limited time. */
  async awaitApplied(reaches: (leader: PeerId, follower: PeerId) => boolean): Promise<void> {
    const { statusTable, peers } = this.#options;
    const { leader } = this;
    // A command's result may precede the status that shows its commit, but this answer follows it.
    await this.#askLeader(leader, { type: "send-deferred" }, APPLY_MS);
    if (leader === undefined || !this.isUp(leader)) return;
    const { commitIndex } = statusTable.status(leader);
    const lags = (id: PeerId) => this.isUp(id) && statusTable.status(id).lastApplied < commitIndex;
    const isDone = () => !this.isUp(leader) || ![...peers.keys()].some((id) => lags(id) && reaches(leader, id));
    await this.#briefly(isDone, APPLY_MS);
  }

  /** How long the leader may take to answer. A late answer is dropped, so this grows with the peers' backoff. */
  get #answerMs(): number {
    const { settings, peers } = this.#options;
    const lengthened = Array.from(peers.values(), (peer) => peer.electionTimeoutMs ?? 0);
    return Math.max(Math.min(settings.electionMs[1], MAX_HANDOVER_MS), ...lengthened);
  }

  get #patienceMs(): number {
    return Math.min(this.#answerMs, MAX_HANDOVER_MS);
  }

  async #briefly(isDone: () => boolean, limitMs = this.#patienceMs): Promise<void> {
    const deadline = this.#clock.now() + limitMs;
    while (!isDone() && this.#clock.now() < deadline) await sleep(this.#clock, 1);
  }

  #checkTarget(operation: Operation, from: PeerId | undefined, to: PeerId | undefined): void {
    const configuration = this.#options.configuration();
    const { voters } = configuration;
    if (to === undefined) {
      if (voters.length > 1 && voters.some((id) => id !== from && this.isAvailable(id))) return;
      throw operation.refusal("no other voter is running. Start one, or add one with addPeer()");
    }
    if (!membersOf(configuration).includes(to)) throw unknownPeer(to, membersOf(configuration));
    if (!voters.includes(to)) throw operation.refusal(`${to} is a learner. Make it a voter with promotePeer()`);
    if (!this.isAvailable(to)) throw operation.refusal(`${to} is not running. Start or resume it, or choose another`);
  }
}

/** The name of a transfer's operation, in its errors. */
export function transferringTo(to: PeerId | undefined): string {
  return `transferring the leadership${to === undefined ? "" : ` to ${to}`}`;
}

/** What a request about a peer has to wait for after this answer. */
export function describe(answer: AdminAnswer, peer: string): Obstacle {
  if (answer === undefined) return undefined;
  if (answer === "not-leader") return "a leader";
  if (answer === "lagging") return { behind: peer };
  // The other refusals mean that the leader's configuration is not the committed one.
  return answer === "no-quorum" ? "a majority of the new voters to answer the leader" : "a commit";
}

/** The error for an id that is not among `peers`. */
export function unknownPeer(id: PeerId, peers: readonly PeerId[]): RaftError {
  return new RaftError("ERR_UNKNOWN_PEER", `no peer is named "${id}"; there are ${peers.join(", ")}`);
}
