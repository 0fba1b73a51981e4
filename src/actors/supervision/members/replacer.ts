import { invariant } from "../../../base/errors/errors.ts";
import type { Intent, Predecessor, Succession } from "../../../cluster/directory/intents.ts";
import type { ClusterConfiguration } from "../../../cluster/monitoring/cluster-event.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { Operation } from "../operation.ts";
import type { ProvisionalPeers } from "./provisional-peers.ts";
import { isHalfway } from "./replacement-steps.ts";
import type { NewPeer, Successions } from "./successions.ts";

/** How a peer is replaced. */
export interface Replacement extends NewPeer {
  /** Default `replace`. */
  readonly kind?: Succession["kind"];
  /** Called repeatedly while the successor catches up. If it throws, the successor is deleted at once. */
  readonly watch?: ((successor: PeerId) => Promise<void>) | undefined;
  /** Called once the successor has caught up. If it throws, the old peer stays. */
  readonly beforeRemoval?: ((operation: Operation) => Promise<void>) | undefined;
}

/** The id of a successor, and the path of the old peer's folder if that is kept. */
export interface Replaced {
  readonly id: PeerId;
  readonly kept: string | undefined;
}

/** The steps of which a replacement consists. `Membership` has each under the same name. */
export interface MemberSteps {
  configuration(): ClusterConfiguration;
  record(intent: Intent): Promise<void>;
  newId(operation: Operation, id: PeerId | undefined): PeerId;
  addLearner(operation: Operation, id: PeerId, directory: string | undefined, replaces: Predecessor): Promise<void>;
  admit(operation: Operation, id: PeerId): Promise<void>;
  fill(operation: Operation, id: PeerId, watch: Replacement["watch"], add: () => Promise<void>): Promise<void>;
  promote(operation: Operation, id: PeerId): Promise<void>;
  expel(operation: Operation, id: PeerId, keepFolder: boolean): Promise<void>;
  retire(id: PeerId, keepFolder: boolean): Promise<string | undefined>;
}

/** Begins, completes and cancels replacements. `nextStep` decides their steps. Each method runs within a change. */
export class Replacer {
  readonly #successions: Successions;
  readonly #provisional: ProvisionalPeers;
  readonly #steps: MemberSteps;

  constructor(successions: Successions, provisional: ProvisionalPeers, steps: MemberSteps) {
    this.#successions = successions;
    this.#provisional = provisional;
    this.#steps = steps;
  }

  /** @param old a member or a removed peer. */
  async replace(operation: Operation, old: PeerId, replacement: Replacement): Promise<Replaced> {
    const { kind = "replace", beforeRemoval } = replacement;
    const earlier = this.#successions.repeatedBy(old, replacement);
    if (earlier === undefined && this.#isRemoved(old)) {
      // The first successor is all that holds the voter's place, so it is replaced rather than removed.
      const pending = this.#successions.pending.find(({ peer }) => peer === old);
      if (pending === undefined) throw this.#successions.alreadyGone(old);
      return this.replace(operation, pending.successor, replacement);
    }
    const record =
      earlier !== undefined && this.#isRemoved(old)
        ? earlier
        : await this.#prepare(operation, old, { ...replacement, kind }, earlier);
    return { id: record.successor, kept: await this.complete(operation, { ...record, kind }, beforeRemoval) };
  }

  /** Records the replacement of a member, settles those that it supersedes, and lets the successor catch up. */
  async #prepare(
    operation: Operation,
    old: PeerId,
    wanted: Replacement,
    earlier: Succession | undefined,
  ): Promise<Succession> {
    const successions = this.#successions;
    const { kind, watch } = wanted;
    const found = earlier?.successor ?? (kind === "purge" ? undefined : successions.learnerFor(operation, old, wanted));
    const successor = found ?? this.#steps.newId(operation, wanted.id);
    for (const other of successions.pending) {
      if (other.peer === old && other.successor !== successor) await this.#abandon(operation, other);
      else if (other.successor === successor && earlier === undefined) await this.#cancel(other);
    }
    const { voters, learners } = this.#steps.configuration();
    const isOurs =
      found === undefined || this.#provisional.has(found) || (earlier ? !earlier.wasMember : kind === "repair");
    const predecessor: Predecessor = {
      peer: old,
      isVoter: voters.includes(old),
      voters: voters.filter((id) => id !== successor).length,
      kind,
      ...(!isOurs && { wasMember: true }),
    };
    const record = { ...predecessor, successor };
    if (learners.includes(successor) && isOurs) this.#provisional.add(successor, old);
    else if (learners.includes(successor)) this.#provisional.borrow(successor);
    await this.#steps.fill(operation, successor, watch, async () => {
      if (found === undefined) await this.#steps.addLearner(operation, successor, wanted.directory, predecessor);
      else await this.#record(record);
    });
    return record;
  }

  /** Takes the remaining steps of a replacement. @returns the path of the old peer's folder if that is kept. */
  async complete(
    operation: Operation,
    record: Succession,
    beforeRemoval?: Replacement["beforeRemoval"],
  ): Promise<string | undefined> {
    const keepFolder = record.kind === "repair";
    for (let step = this.#successions.stepOf(record); step !== undefined; step = this.#successions.stepOf(record)) {
      invariant(step.type !== "report", () => `the replacement of ${record.peer} is ambiguous`);
      if (step.type === "record") await this.#record(step.succession);
      else if (step.type === "add") await this.#steps.admit(operation, step.peer);
      else if (step.type === "promote") await this.#steps.promote(operation, step.peer);
      else {
        await beforeRemoval?.(operation);
        await this.#steps.expel(operation, step.peer, keepFolder);
        this.#provisional.settle(record.successor);
        this.#provisional.release([record.successor]);
      }
    }
    // Last, since the old folder may be on a disk that has failed.
    return this.#isRemoved(record.peer) ? this.#steps.retire(record.peer, keepFolder) : undefined;
  }

  /** Takes the steps that change only records, and so need no peer. A change may remove the peers that they depend on. */
  async updateRecords(operation: Operation): Promise<void> {
    for (;;) {
      const steps = this.#successions.pending.map((record) => this.#successions.stepOf(record));
      const step = steps.find((it) => it?.type === "record");
      if (step === undefined) return;
      operation.check();
      await this.#record(step.succession);
    }
  }

  /** Settles all that would later change the number of voters. Replacements can form a chain, so all end or none. */
  async keepVoters(operation: Operation): Promise<void> {
    const { voters } = this.#steps.configuration();
    const { pending } = this.#successions;
    for (const id of voters) this.#provisional.settle(id);
    if (!pending.some((it) => isHalfway(it, this.#steps.configuration()) || this.#successions.isAmbiguous(it))) return;
    for (const record of pending) {
      await (voters.includes(record.successor) ? this.#cancel(record) : this.#abandon(operation, record));
    }
  }

  /** Undoes the failed replacements by borrowed learners. The configuration must be settled. */
  async releaseBorrowed(): Promise<void> {
    // A promotion or a removal cannot be undone, so such a replacement is finished instead.
    const failed = this.#successions.pending.filter(({ successor }) => this.#provisional.borrowed.has(successor));
    if (!failed.some((record) => isHalfway(record, this.#steps.configuration()))) {
      for (const record of failed) await this.#cancel(record);
    }
    this.#provisional.release();
  }

  /** Ends a pending replacement, and removes a successor that has no other purpose. */
  async #abandon(operation: Operation, record: Succession): Promise<void> {
    const isMember = membersOf(this.#steps.configuration()).includes(record.successor);
    if (isMember && this.#successions.isExpendable(record)) {
      await this.#steps.expel(operation, record.successor, false);
      await this.#steps.retire(record.successor, false);
    } else if (!this.#isRemoved(record.successor)) await this.#cancel(record);
  }

  #cancel(record: Succession): Promise<void> {
    return this.#record({ ...record, end: "cancelled" });
  }

  /** No timeout ends the wait, or the file could have a record that this run does not know. */
  async #record(succession: Succession): Promise<void> {
    await this.#steps.record({ type: "succeed", ...succession });
    this.#successions.set(succession);
  }

  #isRemoved(id: PeerId): boolean {
    return this.#steps.configuration().removed.includes(id);
  }
}
