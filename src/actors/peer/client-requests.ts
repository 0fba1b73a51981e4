import type { ErrorData } from "../../base/errors/error-data.ts";
import type { ChannelRequest, Consistency } from "../../cluster/client/protocol.ts";
import { Queries, type QueryBatch } from "../../cluster/replica/queries.ts";
import type { Replies } from "../../cluster/replica/replies.ts";
import type { Applied } from "../../machine/apply.ts";
import { encodeResults } from "../../machine/codec/codec.ts";
import { hasCommand } from "../../machine/release/versions.ts";
import type { Effects } from "../../raft/effects.ts";
import { BATCH_HEADER_BYTES, ENTRY_HEADER_BYTES } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Intake } from "../shared/intake.ts";
import { PendingCommands } from "./pending.ts";

type Proposal = ChannelRequest & { kind: "propose" };

/** An attached process sends such a command again, to the next owner. */
const STOPPING: ErrorData = { code: "ERR_NOT_LEADER", message: "the cluster is stopping", outcome: "not-applied" };

/** How a peer admits requests. */
export interface RequestPolicy {
  /**
   * Whether a linearizable query that arrives now may be answered under the lease, which requires that all peers read
   * the same clock. Default: never, so that each needs a round of heartbeats.
   */
  readonly trustsLease?: () => boolean;
  /** The limit in bytes on pending commands, and on pending queries. Further ones are refused. Default: no limit. */
  readonly maxPendingBytes?: number;
  /** Refuses commands once the cluster has begun to stop. Default: they are admitted to the end. */
  readonly intake?: Pick<Intake, "admit" | "isClosed" | "hasCommands">;
}

interface ClientRequestsOptions {
  readonly id: PeerId;
  readonly replica: { readonly lastApplied: number };
  readonly replies: Replies;
  readonly now: () => number;
  /** The timestamp for the next entry. */
  readonly stamp: () => number;
  readonly policy: RequestPolicy;
  /** See `ReplayCheck.isPending`. */
  readonly holdsCommands: () => boolean;
  /** Tells the clients of a change of leader, so that they know it before they get a refusal. */
  readonly announceLeader: () => void;
}

/** Admits or refuses the clients' commands and queries, and keeps those that await their reply. */
export class ClientRequests {
  /** The commands that are in the log and not yet applied. */
  readonly pending = new PendingCommands<Applied>(encodeResults);
  readonly queries = new Queries();
  readonly #raft: Raft;
  readonly #options: ClientRequestsOptions;
  /**
   * The commands that arrived during a leadership transfer. They are proposed if the transfer is aborted, and refused
   * once this peer has stepped down. Refusing them earlier would make the client resend them here at once. Commands wait
   * here for the check of a replay too.
   */
  readonly #held: (readonly [client: number, request: Proposal])[] = [];
  #heldBytes = 0;

  constructor(raft: Raft, options: ClientRequestsOptions) {
    this.#raft = raft;
    this.#options = options;
  }

  /** Whether a client waits for the commit index to advance. A former leader may still have commands to answer. */
  get awaitsCommit(): boolean {
    return this.queries.waitsBeyond(this.#raft.commitIndex) || !this.pending.isEmpty;
  }

  /** Whether commands are held for a leadership transfer or a check that is over. */
  get canReleaseHeld(): boolean {
    return this.#held.length > 0 && !this.#mustHold;
  }

  /** Proposes or refuses the held commands. Requires `canReleaseHeld`. */
  releaseHeld(): void {
    this.#heldBytes = 0;
    for (const [client, request] of this.#held.splice(0)) this.propose(client, request);
  }

  /** Appends a batch of commands to the log, holds it, or refuses it. */
  propose(client: number, request: Proposal): void {
    const { firstId, count, packed, notifyAppended } = request;
    const bytes = packed.byteLength - BATCH_HEADER_BYTES - count * ENTRY_HEADER_BYTES;
    const waiting = this.pending.bytes + this.#heldBytes;
    if (this.#raft.role === "leader" && this.#refuseIfFull(client, request, waiting, bytes)) return;
    if (this.#held.length > 0 || this.#mustHold) {
      this.#held.push([client, request]);
      this.#heldBytes += bytes;
      return;
    }
    if (this.#raft.role === "leader" && this.#options.policy.intake?.admit(() => hasCommand(packed)) === false) {
      this.#options.replies.add(client, { kind: "refused", firstId, count, error: STOPPING });
      return;
    }
    const appended = this.#raft.propose(packed, this.#options.stamp());
    if (appended === undefined) {
      this.#refuse(client, firstId, count);
      return;
    }
    this.pending.add(client, firstId, appended, bytes);
    if (notifyAppended) {
      const { firstIndex: index, term } = appended;
      this.#options.replies.addAfterSave(client, { kind: "appended", firstId, count, index, term });
    }
  }

  /** Queues a batch of queries until the state is as recent as `consistency` requires, or refuses it. */
  query(query: QueryBatch, consistency: Consistency): void {
    if (this.#refuseIfFull(query.client, query, this.queries.bytes, query.packed.byteLength)) return;
    if (consistency === "local") {
      if (this.#options.replica.lastApplied < query.minIndex) this.queries.park(query.minIndex, query);
      else this.queries.addReady(query);
      return;
    }
    if (consistency === "lease" || this.#options.policy.trustsLease?.()) {
      const index = this.#raft.leaseIndex(this.#options.now());
      if (index !== undefined) {
        this.queries.park(index, query);
        return;
      }
    }
    const readId = this.queries.add(query);
    if (!this.#raft.read(readId)) this.#refuseRead(readId);
  }

  /** Gives queries the read index that Raft has confirmed, and refuses those for which it has none. */
  settleReads({ reads, refusedReads }: Effects): void {
    for (const { id, index } of reads) this.queries.release(id, index);
    for (const id of refusedReads) this.#refuseRead(id);
  }

  get #mustHold(): boolean {
    return this.#raft.role === "leader" && (!this.#raft.acceptsCommands || this.#options.holdsCommands());
  }

  /** Refuses a batch whose `more` bytes would exceed the limit, unless nothing else waits. @returns whether it did. */
  #refuseIfFull(client: number, { firstId, count }: Proposal | QueryBatch, waiting: number, more: number): boolean {
    const limit = this.#options.policy.maxPendingBytes ?? Number.POSITIVE_INFINITY;
    if (waiting <= 0 || waiting + more <= limit) return false;
    const message = `${this.#options.id} already has ${waiting} bytes pending; the limit is ${limit}`;
    const error: ErrorData = { code: "ERR_OVERLOADED", message, outcome: "not-applied" };
    this.#options.replies.add(client, { kind: "refused", firstId, count, error });
    return true;
  }

  #refuseRead(readId: number): void {
    const query = this.queries.refuse(readId);
    if (query !== undefined) this.#refuse(query.client, query.firstId, query.count);
  }

  #refuse(client: number, firstId: number, count: number): void {
    this.#options.announceLeader();
    const { leader, currentTerm } = this.#raft;
    const hint = leader === undefined ? "no leader is known" : `the leader is ${leader}`;
    const message = `${this.#options.id} is not the leader in term ${currentTerm}; ${hint}`;
    const error: ErrorData = { code: "ERR_NOT_LEADER", message, outcome: "not-applied", leader };
    this.#options.replies.add(client, { kind: "refused", firstId, count, error });
  }
}
