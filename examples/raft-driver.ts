// A complete driver of flotilla/raft: a replicated list of lines. docs/runtime/algorithm.md explains it.
import { deserialize, serialize } from "node:v8";
import {
  type Appended,
  EntryKind,
  forEachEntry,
  type MembershipChange,
  type Message,
  type Outgoing,
  packEntries,
  Raft,
} from "flotilla/raft";
import type { Store } from "flotilla/storage";

const SNAPSHOT_EVERY = 20;

/** What a peer needs from its surroundings. */
export interface Environment {
  /** A monotonic clock, in milliseconds. */
  now(): number;
  random(): number;
  /** May lose, repeat and reorder packets, but must not deliver one before it returns. */
  send(to: string, packet: Uint8Array): void;
}

interface Pending {
  resolve(): void;
  reject(error: Error): void;
}

export class Peer {
  readonly raft: Raft;
  readonly #id: string;
  readonly #store: Store;
  readonly #environment: Environment;
  /** The state machine, and the last entry that it includes. */
  #lines: string[] = [];
  #applied = { index: 0, term: 0, time: 0 };
  /** Proposals by their index, and reads by their id. A read gets its index when Raft releases it. */
  readonly #proposals = new Map<number, Pending & { term: number }>();
  readonly #reads = new Map<number, Pending & { index: number }>();
  #nextRead = 0;

  constructor(id: string, store: Store, environment: Environment) {
    this.#id = id;
    this.#store = store;
    this.#environment = environment;
    const timing = { heartbeatMs: 10, electionMs: [50, 100] } as const;
    const options = { id, ...timing, snapshotTail: 5, snapshotTailMax: SNAPSHOT_EVERY, random: environment.random };
    this.raft = new Raft(options, store.state, store, environment.now());
    this.#restore();
  }

  /** Handles a packet from another peer. */
  receive(packet: Uint8Array): void {
    const [from, incarnation, message] = deserialize(packet) as [string, number, Message];
    this.raft.step(from, incarnation, message, this.#environment.now());
    this.#run();
  }

  /** Call this regularly, or at `raft.wakeAt`. */
  tick(): void {
    const now = this.#environment.now();
    if (now >= this.raft.wakeAt) this.raft.advance(now);
    this.#run();
  }

  /** Resolves once the line is applied here. After "outcome unknown", it may still be applied. */
  append(line: string): Promise<void> {
    const packed = packEntries(EntryKind.command, [Buffer.from(line)]);
    return this.#whenApplied(this.raft.propose(packed, Date.now()) ?? "not-leader");
  }

  /** Resolves once the change is committed. */
  changeMembership(change: MembershipChange): Promise<void> {
    return this.#whenApplied(this.raft.changeMembership(change, Date.now(), this.#environment.now()));
  }

  /** A linearizable read, at a leader or a follower. */
  read(): Promise<string[]> {
    const id = this.#nextRead++;
    if (!this.raft.read(id)) return Promise.reject(new Error("refused: no-leader"));
    return new Promise((resolve, reject) => {
      this.#reads.set(id, { index: Number.POSITIVE_INFINITY, resolve: () => resolve([...this.#lines]), reject });
      this.#run();
    });
  }

  /** Rejects what is pending, and closes the store. Also call it after `Raft` or the store has thrown. */
  stop(): Promise<void> {
    rejectAll(this.#proposals, "outcome unknown: stopped");
    rejectAll(this.#reads, "refused: stopped");
    return this.#store.close();
  }

  #whenApplied(appended: Appended | string): Promise<void> {
    if (typeof appended === "string") return Promise.reject(new Error(`refused: ${appended}`));
    return new Promise((resolve, reject) => {
      this.#proposals.set(appended.lastIndex, { term: appended.term, resolve, reject });
      this.#run();
    });
  }

  /** Follows every input. */
  #run(): void {
    this.#processEffects();
    this.#apply();
    if (this.raft.role !== "leader") rejectAll(this.#proposals, "outcome unknown: no longer the leader");
    for (const [id, read] of this.#reads) {
      if (read.index > this.#applied.index) continue;
      this.#reads.delete(id);
      read.resolve();
    }
    this.#snapshotIfDue();
  }

  #processEffects(): void {
    for (let effects = this.raft.effects(); effects !== undefined; effects = this.raft.effects()) {
      this.#send(effects.before);
      if (effects.save !== undefined) {
        this.#store.save(effects.save);
        this.raft.saved(this.#environment.now());
      }
      this.#send(effects.after);
      if (effects.restore !== undefined) this.#restore();
      for (const { id, index } of effects.reads) {
        const read = this.#reads.get(id);
        if (read !== undefined) read.index = index;
      }
      for (const id of effects.refusedReads) {
        this.#reads.get(id)?.reject(new Error("refused: the leader has changed"));
        this.#reads.delete(id);
      }
    }
  }

  #send(messages: readonly Outgoing[]): void {
    for (const { to, message } of messages) {
      this.#environment.send(to, serialize([this.#id, this.#store.state.incarnation, message]));
    }
  }

  #apply(): void {
    while (this.#applied.index < this.raft.commitIndex) {
      for (const batch of this.raft.log.read(this.#applied.index + 1, this.raft.commitIndex)) {
        const { firstIndex, term, time } = batch;
        forEachEntry(batch, firstIndex, (index, kind, data) => {
          if (kind === EntryKind.command) this.#lines.push(Buffer.from(data).toString());
          this.#applied = { index, term, time };
          const proposal = this.#proposals.get(index);
          this.#proposals.delete(index);
          if (proposal?.term === term) proposal.resolve();
          else proposal?.reject(new Error("refused: another leader has replaced the entry"));
        });
      }
    }
  }

  #snapshotIfDue(): void {
    const { raft } = this;
    if (this.#applied.index - (raft.snapshot?.index ?? 0) < SNAPSHOT_EVERY) return;
    const now = this.#environment.now();
    if (raft.isSendingSnapshot(now) || raft.isReceivingSnapshot) return;
    const data = serialize(this.#lines);
    if (!raft.stageChunk(0, data)) return;
    const content = { version: 1, chunks: 1, bytes: data.byteLength };
    raft.completeSnapshot({ ...this.#applied, ...content, configuration: raft.configuration }, now);
    this.#processEffects();
  }

  #restore(): void {
    if (this.raft.snapshot === undefined) return;
    const { index, term, time } = this.raft.snapshot;
    this.#lines = deserialize(Buffer.concat([...this.#store.readSnapshot()]));
    this.#applied = { index, term, time };
  }
}

function rejectAll(pending: Map<number, Pending>, reason: string): void {
  for (const { reject } of pending.values()) reject(new Error(reason));
  pending.clear();
}
