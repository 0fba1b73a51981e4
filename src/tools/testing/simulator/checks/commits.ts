import { RaftError } from "../../../../base/errors/errors.ts";
import { membersOf } from "../../../../raft/configurations.ts";
import { type Batch, type Configuration, type ConfigurationEntry, configurationIn } from "../../../../raft/entry.ts";
import type { PeerId } from "../../../../raft/message.ts";
import { isMajorityOf } from "../../reference/configuration.ts";
import { Killed } from "../crash-points.ts";
import type { DiskImage } from "./disk-image.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** All committed entries. What any process has ever considered committed must stay committed for all processes. */
export class Commits {
  /** The term of each committed entry, by index. The configuration is committed from the beginning. */
  readonly #terms: number[] = [0, 0];
  /** The term in which each entry was committed. */
  readonly #committedIn: number[] = [0, 0];
  readonly #first: Configuration;
  /** The committed membership changes. */
  readonly #changes: ConfigurationEntry[] = [];
  readonly #images: ReadonlyMap<PeerId, DiskImage>;
  readonly #onCommitted: (batch: Batch) => void;
  /** The processes that lead, or led when they were last checked. */
  readonly #leaders = new Set<Subject>();

  /** @param onCommitted gets each entry once, in order, as soon as it is committed. */
  constructor(images: ReadonlyMap<PeerId, DiskImage>, onCommitted: (batch: Batch) => void, first: Configuration) {
    this.#first = first;
    this.#images = images;
    this.#onCommitted = onCommitted;
  }

  get lastIndex(): number {
    return this.#terms.length - 1;
  }

  termOf(index: number): number | undefined {
    return this.#terms[index];
  }

  /** The configuration after a committed entry. Default: after the last one. */
  configurationAt(index = this.lastIndex): Configuration {
    return this.#changes.findLast((change) => change.index <= index)?.configuration ?? this.#first;
  }

  /** The former members: peers that were removed at or before this committed entry. */
  formerMembersAt(index: number): PeerId[] {
    const earlier = this.#changes.filter((change) => change.index <= index).map(({ configuration }) => configuration);
    const members = membersOf(this.configurationAt(index));
    return [this.#first, ...earlier].flatMap(membersOf).filter((id) => !members.includes(id));
  }

  /** Checks the commit index of a process. */
  check(subject: Subject): void {
    const { commitIndex, log, snapshot } = subject.raft;
    // A process with a damaged disk may be unable to read its entries. It detects that itself.
    if (commitIndex > this.lastIndex && !this.#add(subject, commitIndex)) return;
    // State Machine Safety (Figure 3, §5.4.3). By Log Matching, if the last entry is the same, so are all before it.
    const term = snapshot?.index === commitIndex ? snapshot.term : log.termAt(commitIndex);
    expectThat(term === undefined || term === this.#terms[commitIndex], "state-machine safety", () => {
      return `${nameOf(subject)} commits entry ${commitIndex} of term ${term}; the committed entry has term ${this.#terms[commitIndex]}`;
    });
  }

  /**
   * Checks Leader Completeness (Figure 3, §5.4): a new leader has all entries that were committed in earlier terms. If
   * its votes arrived late, entries may already be committed in later terms. It need not have these.
   */
  elected(subject: Subject): void {
    this.#leaders.add(subject);
    let index = this.lastIndex;
    while (index > 1 && (this.#committedIn[index] ?? 0) >= subject.raft.currentTerm) index--;
    this.#checkHas(subject, index);
  }

  /** Checks that an entry which a follower acknowledges is the same in the leader's log (§5.3). */
  acknowledged(subject: Subject, term: number, index: number): void {
    for (const { raft, id } of this.#leaders) {
      if (raft.currentTerm !== term || raft.role !== "leader" || index < raft.log.firstIndex) continue;
      const [theirs, own] = [raft.log.termAt(index), subject.image.termAt(index)];
      // In the same iteration, a later leader may have replaced the entry. Its term is then higher than the reply's.
      expectThat(theirs === own || own === undefined || own > term, "log matching", () => {
        return `${nameOf(subject)} acknowledges entry ${index} of term ${own} to ${id}, whose entry there has term ${theirs ?? "none"}`;
      });
    }
  }

  ended(subject: Subject): void {
    this.#leaders.delete(subject);
  }

  /** Checks that a snapshot covers only committed entries (§7). */
  checkSnapshot(subject: Subject, index: number, term: number): void {
    expectThat(this.#terms[index] === term, "state-machine safety", () => {
      return `${nameOf(subject)} has a snapshot of entry ${index} of term ${term}; the committed term is ${this.#terms[index] ?? "none"}`;
    });
  }

  /** Adds newly committed entries. @returns false if the process cannot read them. */
  #add(subject: Subject, commitIndex: number): boolean {
    const from = this.lastIndex + 1;
    const { log, currentTerm } = subject.raft;
    let index = from;
    while (index <= commitIndex) {
      const batches = readable(() => log.read(index, commitIndex));
      if (batches === undefined) return false;
      for (const batch of batches) {
        for (; index <= batch.lastIndex; index++) {
          this.#terms[index] = batch.term;
          this.#committedIn[index] = currentTerm;
        }
        const change = configurationIn(batch);
        if (change !== undefined) this.#changes.push(change);
        this.#onCommitted(batch);
      }
    }
    // §5.4.2, Figure 8: a leader commits by counting replicas only if the entry is from its own term.
    expectThat(
      subject.raft.role !== "leader" || this.#terms[commitIndex] === currentTerm,
      "leader completeness",
      () => {
        return `${nameOf(subject)} leads in term ${currentTerm}, and commits entry ${commitIndex} of term ${this.#terms[commitIndex]}`;
      },
    );
    this.#checkHeld(subject, commitIndex);
    for (const leader of this.#leaders) {
      if (leader.raft.role !== "leader") this.#leaders.delete(leader);
      else if (leader.raft.currentTerm > currentTerm) this.#checkHas(leader, commitIndex);
    }
    return true;
  }

  /** Checks that the disks of a majority of the voters hold a committed entry (§5.3). Those of dead peers count too. */
  #checkHeld(subject: Subject, index: number): void {
    const term = this.#terms[index] ?? -1;
    const { role, configuration } = subject.raft;
    const holders = [...this.#images.keys()].filter((id) => this.#images.get(id)?.holds(index, term));
    // A follower is the first process seen to commit an entry if its leader's disk is damaged. It may have another
    // configuration.
    const isHeld =
      isMajorityOf(configuration, holders) || (role !== "leader" && isMajorityOf(this.configurationAt(index), holders));
    expectThat(isHeld, "committed on a majority", () => {
      const disks = `${holders.join(" ") || "nobody"}; the voters are ${configuration.voters.join(" ")}`;
      return `${nameOf(subject)} commits entry ${index} of term ${term}, which is on the disks of ${disks}`;
    });
  }

  /** Checks that a leader has a committed entry, in its log or in its snapshot. */
  #checkHas(leader: Subject, index: number): void {
    const { log, currentTerm, snapshot } = leader.raft;
    const found = log.termAt(index);
    const isCovered = index < log.firstIndex && index <= (snapshot?.index ?? 0);
    expectThat(isCovered || found === this.#terms[index], "leader completeness", () => {
      const has = found === undefined ? `ends with ${log.lastIndex}` : `has one of term ${found} there`;
      return `${nameOf(leader)} leads in term ${currentTerm}; entry ${index} of term ${this.#terms[index]} is committed, and its log ${has}`;
    });
  }
}

/** What `read` returns; undefined if the disk is damaged, or if the process has lost it. */
function readable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof Killed || (error instanceof RaftError && error.code === "ERR_STORAGE_CORRUPT"))
      return undefined;
    throw error;
  }
}
