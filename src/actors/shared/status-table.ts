import { invariant } from "../../base/errors/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import type { Role } from "../../raft/state.ts";
import { POSITIONS, type Roster, type Slot } from "../transport/roster.ts";

export const STATES = ["down", "up", "paused", "wedged", "given-up"] as const;
export const ROLES: readonly Role[] = ["follower", "pre-candidate", "candidate", "leader"];
const TURNS = ["none", "waiting", "encoding"] as const;

/** Whether a peer waits to take a snapshot of a large state, or takes one. */
export type Turn = (typeof TURNS)[number];

/**
 * The state of a peer's thread.
 * - `down`: it is not running, or has not finished starting.
 * - `up`: it takes part in the cluster.
 * - `paused`: it is suspended by `Peer.pause`.
 * - `wedged`: it hangs in native code and cannot be terminated.
 * - `given-up`: it is no longer restarted, because it crashed too often or its store is unusable.
 */
export type PeerState = (typeof STATES)[number];

/** The Raft state that a peer reports. The names follow the Raft paper. */
export interface PeerFields {
  readonly role: Role;
  readonly currentTerm: number;
  readonly votedFor: PeerId | undefined;
  readonly leader: PeerId | undefined;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The index of the last entry that the snapshot covers, or 0 if there is no snapshot. */
  readonly snapshotIndex: number;
  /** The encoded size of the log after the snapshot, in bytes. */
  readonly logBytes: number;
  /** How many times the peer's store has been opened. */
  readonly incarnation: number;
}

/**
 * A peer's latest report and the state of its thread. Unless the thread is `up` or `paused`, the role is `follower`,
 * the leader is undefined, and the other fields keep their last values.
 */
export interface PeerStatus extends PeerFields {
  readonly id: PeerId;
  readonly state: PeerState;
  /** Whether the peer is not a voter in the committed configuration: it receives the log, but neither votes nor leads. */
  readonly isLearner: boolean;
}

/**
 * The fields of a report, in the order in which they are written. Each takes one f64. A peer is written as the serial of
 * its slot, and 0 stands for none. A peer that was removed reads as none.
 */
const NO_REPORT: PeerFields = {
  role: "follower",
  currentTerm: 0,
  votedFor: undefined,
  leader: undefined,
  commitIndex: 0,
  lastApplied: 0,
  firstIndex: 0,
  lastIndex: 0,
  snapshotIndex: 0,
  logBytes: 0,
  incarnation: 0,
};
const LAST_APPLIED = 5;
const FIELD_COUNT = Object.keys(NO_REPORT).length;

/**
 * Each peer has a block of the table, which fills whole cache lines:
 *
 *     0 i32 state      of the peer's thread, written by the supervisor
 *     4 i32 version    increases with each report; the current report is in buffer `version & 1`
 *     8 i32 serial     of the slot that has the block, written by the supervisor
 *    12 i32 learner    1 or 0, written by the supervisor
 *    16 i32 turn       written by the peer
 *    24     two buffers, each for one report
 */
const VERSION_WORD = 1;
const SERIAL_WORD = 2;
const LEARNER_WORD = 3;
const TURN_WORD = 4;
const SLOTS_AT = 3;
const BLOCK_FLOATS = Math.ceil((SLOTS_AT + 2 * FIELD_COUNT) / 8) * 8;

/** Allocates the shared memory of a status table, in which all peers are down and have not reported yet. */
export function createStatusTable(roster: Roster): SharedArrayBuffer {
  const buffer = new SharedArrayBuffer(POSITIONS * BLOCK_FLOATS * 8);
  const table = new StatusTable(buffer, roster);
  for (const slot of roster) table.reset(slot);
  return buffer;
}

/**
 * The status of every peer, in shared memory. Each peer writes its own reports, and the supervisor writes the thread
 * states. Any thread can read all of it, even while a peer is busy, paused or dead.
 *
 * Reports are double-buffered: a peer writes the inactive buffer and then increments the version, so a thread that is
 * killed while writing leaves the previous report intact. A reader never blocks, and retries only if the version
 * changed while it read. All words are accessed with Atomics, since plain accesses may be reordered.
 */
export class StatusTable {
  #roster: Roster = [];
  #slots: ReadonlyMap<PeerId, Slot> = new Map();
  readonly #words: Int32Array;
  readonly #floats: Float64Array;
  /** A buffer that splits a number into the two words that Atomics can write. */
  readonly #number = new Float64Array(1);
  readonly #numberWords = new Int32Array(this.#number.buffer);

  constructor(buffer: SharedArrayBuffer, roster: Roster) {
    this.#words = new Int32Array(buffer);
    this.#floats = new Float64Array(buffer);
    this.setRoster(roster);
  }

  /** Follows a change of the peers. */
  setRoster(roster: Roster): void {
    this.#roster = roster;
    this.#slots = new Map(roster.map((slot) => [slot.id, slot]));
  }

  /** Gives a block to a new peer, which is down and has not reported yet. Only the supervisor may call it. */
  reset({ position, serial }: Slot): void {
    const at = 2 * position * BLOCK_FLOATS;
    Atomics.store(this.#words, at + SERIAL_WORD, serial);
    for (let word = 0; word < 2 * BLOCK_FLOATS; word++) {
      if (word !== SERIAL_WORD) Atomics.store(this.#words, at + word, 0);
    }
  }

  /** Writes a report of a peer. Only the peer's own thread may call it. */
  publish(peer: PeerId, report: PeerFields): void {
    const block = this.#block(peer);
    const version = Atomics.load(this.#words, 2 * block + VERSION_WORD) + 1;
    const offset = bufferAt(block, version);
    this.#write(offset, ROLES.indexOf(report.role));
    this.#write(offset + 1, report.currentTerm);
    this.#write(offset + 2, this.#toNumber(report.votedFor));
    this.#write(offset + 3, this.#toNumber(report.leader));
    this.#write(offset + 4, report.commitIndex);
    this.#write(offset + LAST_APPLIED, report.lastApplied);
    this.#write(offset + 6, report.firstIndex);
    this.#write(offset + 7, report.lastIndex);
    this.#write(offset + 8, report.snapshotIndex);
    this.#write(offset + 9, report.logBytes);
    this.#write(offset + 10, report.incarnation);
    Atomics.store(this.#words, 2 * block + VERSION_WORD, version);
  }

  /** Writes the state of a peer's thread. Only the supervisor may call it. */
  setState(peer: PeerId, state: PeerState): void {
    Atomics.store(this.#words, 2 * this.#block(peer), STATES.indexOf(state));
  }

  /** Only the supervisor may call it. */
  setLearner(peer: PeerId, isLearner: boolean): void {
    Atomics.store(this.#words, 2 * this.#block(peer) + LEARNER_WORD, isLearner ? 1 : 0);
  }

  /** Only the peer's own thread may call it. */
  setTurn(peer: PeerId, turn: Turn): void {
    Atomics.store(this.#words, 2 * this.#block(peer) + TURN_WORD, TURNS.indexOf(turn));
  }

  /** A peer's report and its turn. Undefined unless it is up, and this thread has learnt of its slot. */
  turnReportOf(peer: PeerId): (PeerFields & { readonly turn: Turn }) | undefined {
    const status = this.#slots.has(peer) ? this.status(peer) : undefined;
    if (status?.state !== "up") return undefined;
    return { ...status, turn: TURNS[Atomics.load(this.#words, 2 * this.#block(peer) + TURN_WORD)] ?? "none" };
  }

  /** The last report of a peer and the state of its thread. If its block has passed to another peer, it reads as down. */
  status(peer: PeerId): PeerStatus {
    const block = this.#block(peer);
    const state = this.stateOf(peer);
    const report = this.#read(block);
    const isLearner = Atomics.load(this.#words, 2 * block + LEARNER_WORD) === 1;
    if (Atomics.load(this.#words, 2 * block + SERIAL_WORD) !== this.#toNumber(peer)) {
      return { id: peer, state: "down", isLearner: false, ...NO_REPORT };
    }
    const isAlive = state === "up" || state === "paused";
    return {
      id: peer,
      state,
      isLearner,
      ...report,
      role: isAlive ? report.role : "follower",
      leader: isAlive ? report.leader : undefined,
    };
  }

  /** The `state` of {@link status}, for a peer that has its block. */
  stateOf(peer: PeerId): PeerState {
    return STATES[Atomics.load(this.#words, 2 * this.#block(peer))] ?? "down";
  }

  /** The `lastApplied` of {@link status}, at a fifth of the cost. */
  lastAppliedOf(peer: PeerId): number {
    const block = this.#block(peer);
    for (;;) {
      const version = Atomics.load(this.#words, 2 * block + VERSION_WORD);
      const lastApplied = this.#load(bufferAt(block, version) + LAST_APPLIED);
      if (Atomics.load(this.#words, 2 * block + VERSION_WORD) === version) return lastApplied;
    }
  }

  /** Whether the voters other than `without` are enough to elect a leader, and none of them is the leader yet. */
  isElecting(without: PeerId): boolean {
    const voters = this.#roster.map(({ id }) => this.status(id)).filter(({ isLearner }) => !isLearner);
    const up = voters.filter(({ id, state }) => id !== without && state === "up");
    return up.length >= majority(voters.length) && up.every(({ role }) => role !== "leader");
  }

  /** Reads the current report, and retries if the peer published another one meanwhile. */
  #read(block: number): PeerFields {
    for (;;) {
      const version = Atomics.load(this.#words, 2 * block + VERSION_WORD);
      const offset = bufferAt(block, version);
      const report: PeerFields = {
        role: ROLES[this.#load(offset)] ?? "follower",
        currentTerm: this.#load(offset + 1),
        votedFor: this.#toPeer(this.#load(offset + 2)),
        leader: this.#toPeer(this.#load(offset + 3)),
        commitIndex: this.#load(offset + 4),
        lastApplied: this.#load(offset + LAST_APPLIED),
        firstIndex: this.#load(offset + 6),
        lastIndex: this.#load(offset + 7),
        snapshotIndex: this.#load(offset + 8),
        logBytes: this.#load(offset + 9),
        incarnation: this.#load(offset + 10),
      };
      if (Atomics.load(this.#words, 2 * block + VERSION_WORD) === version) return report;
    }
  }

  /**
   * Writes a number if it has changed. Only the peer writes to its slots, so it can compare without Atomics, which is
   * faster.
   */
  #write(at: number, value: number): void {
    if (this.#floats[at] === value) return;
    this.#number[0] = value;
    Atomics.store(this.#words, 2 * at, this.#numberWords[0] ?? 0);
    Atomics.store(this.#words, 2 * at + 1, this.#numberWords[1] ?? 0);
  }

  #load(at: number): number {
    this.#numberWords[0] = Atomics.load(this.#words, 2 * at);
    this.#numberWords[1] = Atomics.load(this.#words, 2 * at + 1);
    return this.#number[0] ?? 0;
  }

  /** The start of the peer's block, counted in f64. */
  #block(peer: PeerId): number {
    const slot = this.#slots.get(peer);
    invariant(slot !== undefined, () => `the status table has no peer named "${peer}"`);
    return slot.position * BLOCK_FLOATS;
  }

  #toNumber(peer: PeerId | undefined): number {
    return peer === undefined ? 0 : (this.#slots.get(peer)?.serial ?? 0);
  }

  #toPeer(number: number): PeerId | undefined {
    return this.#roster.find(({ serial }) => serial === number)?.id;
  }
}

function bufferAt(block: number, version: number): number {
  return block + SLOTS_AT + (version & 1) * FIELD_COUNT;
}
