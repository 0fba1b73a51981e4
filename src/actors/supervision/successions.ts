import { RaftError } from "../../base/errors.ts";
import type { Succession } from "../../directory/intents.ts";
import type { ClusterConfiguration } from "../../monitoring/cluster-event.ts";
import { membersOf } from "../../raft/configurations.ts";
import type { PeerId } from "../../raft/message.ts";
import { isReplacement } from "./replacement-names.ts";

/** The peer that a change creates. */
export interface NewPeer {
  /** Default: the next unused `p<n>`. */
  readonly id?: PeerId | undefined;
  /** See `ClusterDirectories.record`. */
  readonly directory?: string | undefined;
}

export interface SuccessionsOptions {
  /** The voters of the cluster's first configuration. */
  readonly initial: readonly PeerId[];
  /** The successions that `cluster.json` had at the start. */
  readonly successions: readonly Succession[];
  /** The directory that holds the folder of a peer. */
  readonly directoryOf: (id: PeerId) => string | undefined;
  /** The latest configuration that is known to be committed. */
  readonly configuration: () => ClusterConfiguration;
  /** See `Leadership.isAvailable`. */
  readonly isAvailable: (id: PeerId) => boolean;
}

/** Tracks which peer replaces which, so that a repeated replacement resumes where the earlier one ended. */
export class Successions {
  readonly #options: SuccessionsOptions;
  #recorded: Succession[];

  constructor(options: SuccessionsOptions) {
    this.#options = options;
    this.#recorded = [...options.successions];
  }

  /** Call this when `cluster.json` has the succession. */
  add(succession: Succession): void {
    this.#recorded.push(succession);
  }

  /** Call this when a peer is retired. */
  forget(id: PeerId): void {
    this.#recorded = this.#recorded.filter(({ successor }) => successor !== id);
  }

  /** The latest replacement of a peer whose successor is a member, and has not since been counted as a voter of its own. */
  of(id: PeerId): Succession | undefined {
    const { voters, learners, removed } = this.#options.configuration();
    return this.#recorded.findLast(({ peer, successor, voters: before = 0 }) => {
      const standsIn = voters.includes(successor) && (removed.includes(id) || voters.length > before);
      return peer === id && (standsIn || learners.includes(successor));
    });
  }

  /** The successor of each peer that has one according to {@link of}. */
  get current(): Map<PeerId, PeerId> {
    const successions = this.#recorded.filter((succession) => this.of(succession.peer) === succession);
    return new Map(successions.map(({ peer, successor }) => [peer, successor]));
  }

  /** The succession of a removed peer. @throws RaftError `ERR_UNKNOWN_PEER` unless its successor is the wanted one. */
  past(old: PeerId, wanted: NewPeer): Succession {
    const known = this.of(old);
    if (known !== undefined && this.matches(known.successor, wanted)) return known;
    // Earlier versions have not recorded their successors.
    const isLatest = this.#options.configuration().removed.at(-1) === old;
    const successor = known === undefined && isLatest ? this.findMember(old, wanted) : undefined;
    if (successor !== undefined) return { peer: old, successor, isVoter: true };
    const fate =
      known === undefined
        ? "removed already. To add a peer, call addPeer"
        : `replaced already, by ${known.successor}. Replace that peer instead`;
    throw new RaftError("ERR_UNKNOWN_PEER", `"${old}" was ${fate}`);
  }

  /** Whether a successor is the peer that a call asks for. */
  matches(successor: PeerId, { id = successor, directory }: NewPeer): boolean {
    return id === successor && (directory === undefined || directory === this.#options.directoryOf(successor));
  }

  /** A member that can succeed `old`, although it was not added for that. */
  findMember(old: PeerId, { id, directory }: NewPeer): PeerId | undefined {
    const { configuration, initial, isAvailable, directoryOf } = this.#options;
    const { voters, learners } = configuration();
    if (learners.includes(old)) return undefined;
    if (id === undefined) {
      // The successor of another peer also qualifies, unless it is on another disk or belongs to a repair.
      const fits = (learner: PeerId) => directoryOf(learner) === directoryOf(old) && !isReplacement(learner);
      const isSpare = (learner: PeerId) => isAvailable(learner) && (!this.isAwaited(learner) || fits(learner));
      return directory === undefined ? learners.find(isSpare) : undefined;
    }
    const isNewestVoter = id === voters.at(-1) && !initial.includes(id);
    return id !== old && (learners.includes(id) || isNewestVoter) ? id : undefined;
  }

  /** Whether a peer is to replace one that is still a member. */
  isAwaited(id: PeerId): boolean {
    const members = membersOf(this.#options.configuration());
    return this.#recorded.some(({ peer, successor }) => successor === id && members.includes(peer));
  }

  /** The learners that are to take the place of a voter that has been removed. */
  unpromoted(): PeerId[] {
    const { learners, removed } = this.#options.configuration();
    const open = this.#recorded.filter(({ peer, isVoter }) => isVoter && removed.includes(peer));
    return learners.filter((id) => open.some(({ successor }) => successor === id));
  }

  /** Whether self-repair has given a peer a successor. */
  wasRepaired(id: PeerId): boolean {
    return this.#recorded.some(({ peer, successor }) => peer === id && isReplacement(successor));
  }
}
