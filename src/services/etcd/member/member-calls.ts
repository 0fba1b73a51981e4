import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { errorTagOf } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { PeerId } from "../../../raft/message.ts";
import { type ERRORS, refusal } from "../errors.ts";
import type { Fields } from "../proto/messages.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import type { Member } from "./member.ts";

/** How long a removal or a transfer may take, as any other request. */
const TIMEOUT = { timeoutMs: 5_000 } as const;
/** How long a promotion waits for the learner. It is refused before etcdctl's 5 s timeout expires. */
const PROMOTION = { timeoutMs: 3_000 } as const;
/** How many learners clients may add, as by default in etcd. */
const MAX_LEARNERS = 1;

/** etcd's member calls, as changes of the supervisor's membership. They throw what `errorOf` converts to etcd's errors. */
export class MemberCalls {
  readonly #supervisor: Supervisor;
  readonly #endpoints: Endpoints;
  /** See `ClusterState.peerUrls`. */
  readonly #peerUrls: Map<PeerId, readonly string[]>;
  /** The additions in progress. */
  readonly #adding = new Set<{ readonly peerURLs: readonly string[]; readonly isLearner: boolean }>();

  constructor(supervisor: Supervisor, endpoints: Endpoints, peerUrls: Map<PeerId, readonly string[]>) {
    this.#supervisor = supervisor;
    this.#endpoints = endpoints;
    this.#peerUrls = peerUrls;
  }

  /** The members, in peer order. */
  list(): Fields<"Member">[] {
    return this.#endpoints.all.map((endpoint) => this.#describe(endpoint));
  }

  /** Starts a new member, and resolves once its port is open. A voter has then caught up. */
  async add(peerURLs: readonly string[], isLearner: boolean): Promise<Fields<"Member">> {
    const others = [...this.list(), ...this.#adding];
    if (others.some((other) => other.peerURLs?.some((url) => peerURLs.includes(url)))) throw refusal("peerUrlExists");
    if (isLearner && others.filter((other) => other.isLearner).length >= MAX_LEARNERS) throw refusal("tooManyLearners");
    const addition = { peerURLs, isLearner };
    this.#adding.add(addition);
    try {
      const { id } = await refusedAs("unhealthy", this.#supervisor.addPeer({ learner: isLearner }));
      this.#peerUrls.set(id, peerURLs);
      await this.#endpoints.update();
      return this.#describe(this.#endpoints.of(id));
    } finally {
      this.#adding.delete(addition);
    }
  }

  async promote(ID: bigint): Promise<void> {
    const member = this.#find(ID);
    if (member === undefined) throw refusal("memberNotFound");
    if (!member.isLearner) throw refusal("memberNotLearner");
    const promotion = this.#supervisor.promotePeer(member.peer.id, PROMOTION).catch((error: unknown) => {
      throw errorTagOf(error) === "peer-behind" ? refusal("learnerNotReady") : error;
    });
    await refusedAs("learnerNotReady", promotion);
  }

  /** @param asked the member that received the request. */
  async remove(ID: bigint, asked: Member): Promise<void> {
    const member = this.#find(ID);
    if (member === undefined) throw refusal("memberNotFound");
    if (!member.isLearner && this.#supervisor.configuration.voters.length === 1) throw refusal("notEnoughStarted");
    const { id } = member.peer;
    const { front } = this.#endpoints.of(id);
    const removal = this.#supervisor.removePeer(id, TIMEOUT);
    if (member === asked) front.outlast(removal);
    await refusedAs("unhealthy", removal);
    this.#peerUrls.delete(id);
  }

  async moveLeader(ID: bigint): Promise<void> {
    const member = this.#find(ID);
    if (member === undefined || member.isLearner) throw refusal("badTransferee");
    await refusedAs("timeout", this.#supervisor.transferLeadership(member.peer.id, TIMEOUT));
  }

  #find(ID: bigint): Member | undefined {
    return this.#endpoints.all.find(({ front }) => front.member.ID === ID)?.front.member;
  }

  #describe({ front: { member }, url, clientURLs }: Endpoint): Fields<"Member"> {
    const { ID, peer, isLearner } = member;
    // The members communicate in memory, but clients expect a peer URL.
    return { ID, name: peer.id, clientURLs, peerURLs: this.#peerUrls.get(peer.id) ?? [url], isLearner };
  }
}

/** Replaces the supervisor's refusal of a change with one of etcd's errors. */
async function refusedAs<Result>(kind: keyof typeof ERRORS, change: Promise<Result>): Promise<Result> {
  try {
    return await change;
  } catch (error) {
    if (error instanceof RaftError && error.code === "ERR_MEMBERSHIP") {
      // etcd's clients take a timeout, and nothing else, for a change that may still take effect.
      throw refusal(error.outcome === "unknown" ? "timeout" : kind);
    }
    if (error instanceof RaftError && error.code === "ERR_UNKNOWN_PEER") throw refusal("memberNotFound");
    throw error;
  }
}
