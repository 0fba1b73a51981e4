import { RaftError } from "../../../base/errors/errors.ts";
import { isSamePath } from "../../../base/system/real-path.ts";
import { isSamePair, type Succession } from "../../../cluster/directory/intents.ts";
import { isReplacement } from "../../../cluster/directory/replacement-names.ts";
import type { ClusterConfiguration } from "../../../cluster/monitoring/cluster-event.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { Operation } from "../operation.ts";
import type { Leadership } from "../peers/leadership.ts";
import { isPending, nextStep, type Step } from "./replacement-steps.ts";

/** The peer that a change creates. */
export interface NewPeer {
  /** Default: the next unused `p<n>`. */
  readonly id?: PeerId | undefined;
  /** See `ClusterDirectories.record`. */
  readonly directory?: string | undefined;
}

export interface SuccessionsOptions {
  /** The successions that `cluster.json` had at the start. */
  readonly successions: readonly Succession[];
  /** The directory that holds the folder of a peer. */
  readonly directoryOf: (id: PeerId) => string | undefined;
  /** The latest configuration that is known to be committed. */
  readonly configuration: () => ClusterConfiguration;
  readonly leadership: Pick<Leadership, "isUp" | "isAvailable">;
}

/** The records of which peer replaces which, and the choice of a successor for a call. */
export class Successions {
  readonly #options: SuccessionsOptions;
  #records: readonly Succession[];

  constructor(options: SuccessionsOptions) {
    this.#options = options;
    this.#records = options.successions;
  }

  /** Call this when `cluster.json` has the succession. It supersedes an earlier record of the same two peers. */
  set(succession: Succession): void {
    this.#records = [...this.#records.filter((other) => !isSamePair(other, succession)), succession];
  }

  /** Call this when a peer is retired. */
  forget(id: PeerId): void {
    this.#records = this.#records.filter(({ successor }) => successor !== id);
  }

  /** The next step by the latest record of these two peers. Undefined if that replacement is over. */
  stepOf(succession: Succession): Step | undefined {
    const { configuration, leadership } = this.#options;
    const records = this.#records;
    const latest = records.find((other) => isSamePair(other, succession));
    return latest && nextStep(latest, { records, configuration: configuration(), isUp: (id) => leadership.isUp(id) });
  }

  /** The replacements that have yet to change the configuration. */
  get pending(): Succession[] {
    return this.#records.filter((record) => isPending(record, this.#options.configuration()));
  }

  /** The successor of each peer that is being replaced, or has been. */
  get current(): Map<PeerId, PeerId> {
    return new Map(this.#valid.map(({ peer, successor }) => [peer, successor]));
  }

  /** The replacement of a peer that a call for the `wanted` successor repeats. */
  repeatedBy(old: PeerId, wanted: NewPeer): Succession | undefined {
    const { leadership, configuration } = this.#options;
    return this.#valid.findLast((record) => {
      const { peer, successor } = record;
      if (peer !== old || !this.#isIn(successor, wanted.directory)) return false;
      if (wanted.id !== undefined) return wanted.id === successor;
      return !isPending(record, configuration()) || (leadership.isAvailable(successor) && !this.#isOutdated(record));
    });
  }

  /** Whether the successor of a pending replacement is a member only for that, and so goes if it is abandoned. */
  isExpendable(record: Succession): boolean {
    const votes = this.#options.configuration().voters.includes(record.successor);
    return votes ? record.isVoter && !this.#isOutdated(record) : record.kind !== undefined && !record.wasMember;
  }

  /** Whether a record is ambiguous, and the cluster has grown since, so that its successor is a voter in its own right. */
  #isOutdated(record: Succession): boolean {
    const { voters } = this.#options.configuration();
    const hasGrown = voters.length > (record.voters ?? voters.length) + Number(record.isVoter);
    return this.isAmbiguous(record) && voters.includes(record.successor) && hasGrown;
  }

  isAmbiguous(record: Succession): boolean {
    return this.stepOf(record)?.type === "report";
  }

  /** The error for a call that would replace a removed peer anew. */
  alreadyGone(old: PeerId): RaftError {
    const successor = this.current.get(old);
    const fate =
      successor === undefined
        ? "removed already. To add a voter, call addPeer or promotePeer"
        : `replaced already, by ${successor}. Replace that peer instead`;
    return new RaftError("ERR_UNKNOWN_PEER", `"${old}" was ${fate}`);
  }

  /** A running learner that is to take the place of a removed voter, or whose record is ambiguous. */
  unpromoted(): PeerId | undefined {
    const { configuration, leadership } = this.#options;
    const { learners, removed } = configuration();
    const due = this.pending.filter((record) => removed.includes(record.peer) || this.isAmbiguous(record));
    return learners.find((id) => leadership.isAvailable(id) && due.some(({ successor }) => successor === id));
  }

  /** A running learner that no pending replacement involves. */
  spareLearner(): PeerId | undefined {
    const { configuration, leadership } = this.#options;
    const involved = this.pending.flatMap(({ peer, successor }) => [peer, successor]);
    return configuration().learners.find((id) => leadership.isAvailable(id) && !involved.includes(id));
  }

  /**
   * The learner that a call takes as the successor of `old`: the one that it names or, without options, a spare one.
   * @throws RaftError `ERR_MEMBERSHIP` if the named one cannot be taken.
   */
  learnerFor(operation: Operation, old: PeerId, { id, directory }: NewPeer): PeerId | undefined {
    const { learners, removed } = this.#options.configuration();
    if (id === undefined) return directory === undefined && !learners.includes(old) ? this.spareLearner() : undefined;
    if (id === old || !learners.includes(id)) return undefined;
    if (!this.#isIn(id, directory)) {
      const problem = `the learner ${id} is in ${this.#options.directoryOf(id)}, not in ${directory}`;
      throw operation.refusal(`${problem}. Leave out either the id or the directory`);
    }
    const other = this.pending.find(
      ({ peer, successor }) => peer === id || (successor === id && removed.includes(peer)),
    );
    if (other === undefined) return id;
    throw operation.refusal(`${other.successor} is replacing ${other.peer}, so ${id} is taken. Choose another id`);
  }

  /** Whether a peer was to replace one that is still a member. */
  isAwaited(id: PeerId): boolean {
    const members = membersOf(this.#options.configuration());
    return this.#records.some(({ peer, successor, end }) => successor === id && !end && members.includes(peer));
  }

  /** Whether self-repair has given a peer a successor. Earlier versions record that only in the successor's name. */
  wasRepaired(id: PeerId): boolean {
    return this.#valid.some(
      ({ peer, successor, kind }) => peer === id && (kind ? kind === "repair" : isReplacement(successor)),
    );
  }

  /** The records that were not cancelled, and whose successors are members. */
  get #valid(): Succession[] {
    const members = membersOf(this.#options.configuration());
    return this.#records.filter(({ successor, end }) => end !== "cancelled" && members.includes(successor));
  }

  #isIn(id: PeerId, directory: string | undefined): boolean {
    const own = this.#options.directoryOf(id);
    if (directory === undefined || directory === own) return true;
    // Resolving a link reads the disk, and that of a peer that is down may hang.
    return own !== undefined && this.#options.leadership.isAvailable(id) && isSamePath(directory, own);
  }
}
