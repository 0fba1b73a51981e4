import { labrpcPlan } from "../../../../actors/transport/labrpc.ts";
import type { Outgoing } from "../../../../raft/effects.ts";
import { EntryKind, forEachEntry, packEntries } from "../../../../raft/entry.ts";
import type { Message } from "../../../../raft/message.ts";
import { Raft } from "../../../../raft/raft.ts";
import { MemoryDisk, MemoryStore } from "../../../../storage/memory.ts";
import type { Environment } from "../../../testing/lab-solution.ts";
import type { Network } from "../network.ts";
import type { Sandbox } from "../sandbox.ts";
import { sizeOf } from "../shapes.ts";
import { HOP_MS } from "./clerks.ts";
import { LocalRaft, NO_STATE } from "./local-raft.ts";
import type { Beneath } from "./servers.ts";

const OPTIONS = {
  heartbeatMs: 100,
  electionMs: [250, 400],
  commitNewsMs: 50,
  snapshotTail: 0,
  snapshotTailMax: 0,
} as const;

/** What the peers of a run share. */
interface Shared {
  readonly sandbox: Sandbox;
  readonly network: Network;
  readonly disks: readonly MemoryDisk[];
  /** The latest incarnation of each peer. */
  readonly peers: OwnPeer[];
  /** For each committed entry, how many commands the log has up to it. */
  readonly commandsUpTo: number[];
  incarnations: number;
}

/** flotilla's Raft beneath a student's service. */
export function ownRaft(sandbox: Sandbox, network: Network): Beneath {
  const disks = Array.from({ length: sandbox.peers }, () => new MemoryDisk());
  const shared: Shared = { sandbox, network, disks, peers: [], commandsUpTo: [0], incarnations: 0 };
  return {
    Raft: class extends OwnPeer {
      constructor(env: Environment) {
        super(env, shared);
      }
    },
    stateBytes: (peer) => shared.peers[peer]?.raft.log.bytes ?? 0,
  };
}

/** The log also has a configuration and the leaders' no-ops, so the service's indexes count only the commands. */
class OwnPeer extends LocalRaft {
  readonly raft: Raft;
  readonly #env: Environment;
  readonly #shared: Shared;
  readonly #store: MemoryStore;
  readonly #incarnation: number;
  readonly #life: object | undefined;
  #lastApplied: number;
  /** When the earliest timer fires. */
  #wakeAt = Number.POSITIVE_INFINITY;

  constructor(env: Environment, shared: Shared) {
    super();
    const { sandbox, disks } = shared;
    const id = String(env.me);
    this.#env = env;
    this.#shared = shared;
    this.#incarnation = ++shared.incarnations;
    this.#life = sandbox.incarnationOf(env.me);
    this.#store = MemoryStore.open({
      disk: disks[env.me] as MemoryDisk,
      identity: { cluster: "lab", peer: id, store: id },
      configuration: { voters: disks.map((_, peer) => String(peer)) },
      born: shared.peers[env.me] !== undefined,
    });
    const options = { ...OPTIONS, id, incarnation: this.#incarnation, random: sandbox.random };
    this.raft = new Raft(options, this.#store.state, this.#store, sandbox.now);
    this.#lastApplied = this.raft.snapshot?.index ?? 0;
    shared.peers[env.me] = this;
    this.#wakeBy(this.raft.wakeAt);
  }

  getState() {
    return { term: this.raft.currentTerm, isLeader: this.raft.role === "leader" };
  }

  start(command: unknown) {
    const appended = this.raft.propose(packEntries(EntryKind.command, [Buffer.from(JSON.stringify(command))]), 0);
    if (appended === undefined) return undefined;
    let index = this.#commandsUpTo(this.#lastApplied);
    this.#read(appended.lastIndex, (_, kind) => (index += Number(kind === EntryKind.command)));
    this.#wakeBy(this.#shared.sandbox.now);
    return { index, term: appended.term };
  }

  snapshot(commands: number, data: Uint8Array): void {
    const { raft } = this;
    const index = this.#shared.commandsUpTo.lastIndexOf(commands, this.#lastApplied);
    const term = raft.log.termAt(index);
    if (term === undefined || !raft.stageChunk(0, data)) return;
    const info = { index, term, time: 0, configuration: raft.configuration, version: 0, chunks: 1, bytes: data.length };
    raft.completeSnapshot(info, this.#shared.sandbox.now);
    this.#carryOut();
  }

  get #isAlive(): boolean {
    return this.#shared.sandbox.incarnationOf(this.#env.me) === this.#life;
  }

  #commandsUpTo(index: number): number {
    return this.#shared.commandsUpTo[index] ?? 0;
  }

  /** Visits the entries after the last applied one. */
  #read(to: number, visit: Parameters<typeof forEachEntry>[2]): void {
    for (let next = this.#lastApplied + 1; next <= to;) {
      for (const batch of this.raft.log.read(next, to)) {
        forEachEntry(batch, next, visit);
        next = batch.lastIndex + 1;
      }
    }
  }

  #wakeBy(at: number): void {
    const { sandbox } = this.#shared;
    if (at >= this.#wakeAt) return;
    this.#wakeAt = at;
    // Rounding must not make the timer early.
    sandbox.after(at - sandbox.now + 1e-6, () => {
      if (this.#wakeAt !== at || !this.#isAlive) return;
      this.#wakeAt = Number.POSITIVE_INFINITY;
      this.raft.advance(sandbox.now);
      this.#carryOut();
    });
  }

  #carryOut(): void {
    const { raft } = this;
    const { sandbox, commandsUpTo } = this.#shared;
    for (let effects = raft.effects(); effects !== undefined; effects = raft.effects()) {
      const { before, save, after, restore } = effects;
      for (const outgoing of before) this.#send(outgoing);
      if (save !== undefined) {
        this.#store.save(save);
        raft.saved(sandbox.now);
      }
      for (const outgoing of after) this.#send(outgoing);
      const snapshot = save?.snapshot && this.#store.readChunk(save.snapshot.index, 0);
      if (snapshot === undefined) continue;
      this.#env.persister.save(NO_STATE, snapshot);
      if (restore === undefined) continue;
      this.#lastApplied = restore.index;
      this.#env.apply({ index: this.#commandsUpTo(restore.index), term: restore.term, snapshot });
    }
    this.#read(raft.commitIndex, (index, kind, data) => {
      const commands = this.#commandsUpTo(index - 1) + Number(kind === EntryKind.command);
      commandsUpTo[index] = commands;
      this.#lastApplied = index;
      if (kind === EntryKind.command)
        this.#env.apply({ index: commands, command: JSON.parse(Buffer.from(data).toString()) });
    });
    this.report(sandbox, this.#env.me);
    this.#wakeBy(raft.wakeAt);
  }

  #send({ to, message }: Outgoing): void {
    const { sandbox, network, peers } = this.#shared;
    const { me } = this.#env;
    const kind = message.type.endsWith("Reply") ? "reply" : "request";
    if (kind === "request") network.rpcs++;
    network.bytes += sizeOf(message);
    const { delayMs, drop } = labrpcPlan(kind, sandbox.random, network.profile);
    if (drop || !network.connects(me, Number(to))) return;
    const copy = copyOfMessage(message);
    sandbox.after(HOP_MS + delayMs, () => {
      const other = peers[Number(to)];
      if (other === undefined || !other.#isAlive) return;
      other.raft.step(String(me), this.#incarnation, copy, sandbox.now);
      other.#carryOut();
    });
  }
}

/** A log owns the bytes of its batches, and changes their headers. */
function copyOfMessage(message: Message): Message {
  if (message.type !== "AppendEntries") return message;
  return { ...message, batches: message.batches.map((batch) => ({ ...batch, bytes: new Uint8Array(batch.bytes) })) };
}
