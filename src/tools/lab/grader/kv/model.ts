import type { ApplyMessage, Environment, SolutionClass } from "../../../testing/lab-solution.ts";
import type { Sandbox } from "../sandbox.ts";
import { LocalRaft, NO_STATE } from "./local-raft.ts";
import type { Noise } from "./noise.ts";
import type { Beneath } from "./servers.ts";

/** The saved state has about the size of a Raft's that encodes it as JSON. */
const STATE_BYTES = 60;
const ENTRY_BYTES = 25;

interface Entry {
  readonly term: number;
  readonly command: unknown;
  /** The size of the log up to and including this entry. */
  readonly bytes: number;
}

/** A peer from a start to the next crash. */
interface Life {
  readonly env: Environment;
  readonly raft: LocalRaft;
  /** Committed, and not applied yet. */
  readonly inbox: ApplyMessage[];
  commitIndex: number;
  /** While it leads: the last index that each peer is known to have. */
  matchIndex?: number[] | undefined;
  /** Whether it applies nothing for now. */
  isStalled: boolean;
  isApplying: boolean;
}

interface Peer {
  readonly me: number;
  term: number;
  /** From index 1, including the entries that the snapshot covers. Logs share their entries. */
  log: Entry[];
  snapshot?: { readonly index: number; readonly term: number; readonly snapshot: Uint8Array };
  /** Peers hear each other only on the same side. */
  side: number;
  life?: Life | undefined;
}

/**
 * A model of Raft's contract, with logs and terms but no messages. An election or a replication is one step, which
 * happens only if Raft's rules allow it. So whatever a service sees here, it may also see on a correct Raft.
 */
export class Model implements Beneath {
  readonly Raft: SolutionClass;
  readonly #sandbox: Sandbox;
  readonly #noise: Noise;
  readonly #peers: readonly Peer[];
  #sides = 0;
  /** The winners of all elections. */
  readonly #elected: number[] = [];

  constructor(sandbox: Sandbox, noise: Noise) {
    this.#sandbox = sandbox;
    this.#noise = noise;
    this.#peers = Array.from({ length: sandbox.peers }, (_, me) => ({ me, term: 0, log: [], side: 0 }));
    const model = this;
    this.Raft = class extends LocalRaft {
      readonly #peer: Peer;

      constructor(env: Environment) {
        super();
        this.#peer = model.#at(env.me);
        const commitIndex = baseOf(this.#peer);
        this.#peer.life = { env, raft: this, inbox: [], commitIndex, isStalled: false, isApplying: false };
      }

      getState() {
        return { term: this.#peer.term, isLeader: leads(this.#peer) };
      }

      start(command: unknown) {
        return model.#start(this.#peer, command);
      }

      snapshot(index: number, snapshot: Uint8Array): void {
        const term = this.#peer.log[index - 1]?.term ?? 0;
        if (index > baseOf(this.#peer)) save(this.#peer, { index, term, snapshot });
      }
    };
  }

  stateBytes(me: number): number {
    const peer = this.#at(me);
    return STATE_BYTES + (peer.log.at(-1)?.bytes ?? 0) - (peer.log[baseOf(peer) - 1]?.bytes ?? 0);
  }

  /** The leader of the latest term that has one. */
  get leader(): number | undefined {
    return this.#peers.filter(leads).sort((one, other) => other.term - one.term)[0]?.me;
  }

  /** The running peer with the most up-to-date log, other than the leader. Any peer if there is none. */
  get bestFollower(): number {
    const followers = this.#peers.filter(({ me, life }) => life !== undefined && me !== this.leader);
    return followers.sort((one, other) => compareLogs(other, one))[0]?.me ?? 0;
  }

  /** Must be called when the peer has crashed. */
  crashed(me: number): void {
    this.#at(me).life = undefined;
  }

  /**
   * Makes a peer the leader, if a majority may vote for it.
   * @param among with "all", every peer that may vote does. Otherwise a bare majority does, and the others hear nothing
   * of the election; with "side", they are also cut off from the voters.
   */
  elect(me: number, among: "all" | "majority" | "side"): void {
    const candidate = this.#at(me);
    const needed = this.#peers.length >> 1;
    // A leader comes last, so that it may go on believing that it leads.
    const able = this.#peers
      .filter((peer) => peer !== candidate && peer.life !== undefined && compareLogs(candidate, peer) >= 0)
      .sort((one, other) => Number(leads(one)) - Number(leads(other)));
    if (candidate.life === undefined || able.length < needed) return;
    while (among !== "all" && able.length > needed) {
      able.splice(this.#noise.chance(0.5) ? this.#noise.below(able.length) : -1, 1);
    }
    const voters = [candidate, ...able];
    const term = Math.max(...voters.map((peer) => peer.term)) + 1;
    const side = among === "side" ? ++this.#sides : candidate.side;
    if (among === "side")
      this.#sandbox.note(
        `servers ${voters
          .map((peer) => peer.me)
          .sort()
          .join(", ")} are cut off from the others`,
      );
    for (const voter of voters) voter.side = side;
    for (const voter of able) this.#follow(voter, term);
    this.#elected.push(me);
    candidate.term = term;
    candidate.life.matchIndex = this.#peers.map(() => 0);
    candidate.life.raft.report(this.#sandbox, me);
  }

  /** Elects the peer with the most up-to-date log, unless there is a leader. */
  ensureLeader(): void {
    if (this.leader === undefined) this.elect(this.bestFollower, "all");
  }

  /** The previous leader gets the log of this one, and wins the next election before it has applied that. */
  comeback(leader: number): void {
    const previous = this.#elected.findLast((me) => me !== leader);
    if (previous === undefined) return;
    const peer = this.#at(previous);
    const { side } = this.#at(leader);
    if (peer.side !== side) this.#sandbox.note(`is connected to server ${leader}`, previous);
    peer.side = side;
    this.#replicate(this.#at(leader));
    this.elect(previous, "all");
  }

  /** Whether the peer believes that it leads, although a later term has a leader. */
  isDeposed(me: number): boolean {
    return leads(this.#at(me)) && me !== this.leader;
  }

  /** The peer begins an election that it does not win. */
  campaign(me: number): void {
    const peer = this.#at(me);
    if (peer.life !== undefined) this.#follow(peer, peer.term + 1);
  }

  isolate(me: number): void {
    this.#sandbox.note("is cut off", me);
    this.#at(me).side = ++this.#sides;
  }

  /** Stops the peer's applies, or lets them continue. */
  toggleStall(me: number): void {
    const { life } = this.#at(me);
    if (life === undefined) return;
    life.isStalled = !life.isStalled;
    this.#sandbox.note(life.isStalled ? "its Raft is slow to apply" : "its Raft applies again", me);
    this.#applySoon(this.#at(me), life);
  }

  /** Connects all peers, and ends their stalls. */
  heal(): void {
    if (new Set(this.#peers.map(({ side }) => side)).size > 1) this.#sandbox.note("all servers are connected");
    for (const peer of this.#peers) {
      peer.side = 0;
      if (peer.life?.isStalled) this.toggleStall(peer.me);
    }
  }

  /** Every leader replicates its log. */
  heartbeat(): void {
    for (const peer of this.#peers) this.#replicate(peer);
  }

  #at(me: number): Peer {
    return this.#peers[me] as Peer;
  }

  #follow(peer: Peer, term: number): void {
    peer.term = term;
    if (peer.life === undefined) return;
    peer.life.matchIndex = undefined;
    peer.life.raft.report(this.#sandbox, peer.me);
  }

  #start(peer: Peer, command: unknown) {
    if (!leads(peer)) return undefined;
    const { log, term } = peer;
    const bytes = (log.at(-1)?.bytes ?? 0) + ENTRY_BYTES + JSON.stringify(command).length;
    this.#sandbox.after(this.#noise.delayMs(), () => this.#replicate(peer));
    return { index: log.push({ term, command, bytes }), term };
  }

  #replicate(leader: Peer): void {
    const { life } = leader;
    const matchIndex = life?.matchIndex;
    if (life === undefined || matchIndex === undefined) return;
    for (const peer of this.#peers) {
      if (peer === leader || peer.life === undefined || peer.side !== leader.side || this.#noise.loses()) continue;
      if (peer.term > leader.term) {
        this.#follow(leader, peer.term);
        return;
      }
      this.#follow(peer, leader.term);
      const matched = this.#copyLog(leader, peer, peer.life);
      matchIndex[peer.me] = matched;
      this.#commit(peer, peer.life, Math.min(life.commitIndex, matched));
    }
    if (this.#noise.loses()) return;
    matchIndex[leader.me] = leader.log.length;
    const held = matchIndex.toSorted((one, other) => one - other)[matchIndex.length >> 1] ?? 0;
    // §5.4.2: an entry of an earlier term waits for one of this term.
    if (leader.log[held - 1]?.term === leader.term) this.#commit(leader, life, held);
  }

  /** Gives a follower the leader's snapshot and entries, or only the first of them. @returns the last index that matches. */
  #copyLog(leader: Peer, peer: Peer, life: Life): number {
    const noise = this.#noise;
    let shared = Math.min(peer.log.length, leader.log.length);
    while (shared > 0 && peer.log[shared - 1] !== leader.log[shared - 1]) shared--;
    const { snapshot } = leader;
    if (snapshot !== undefined && life.commitIndex < snapshot.index && (shared < snapshot.index || noise.chance(0.2))) {
      if (shared < snapshot.index) peer.log = leader.log.slice(0, snapshot.index);
      shared = Math.max(shared, snapshot.index);
      save(peer, snapshot);
      life.commitIndex = snapshot.index;
      if (noise.chance(0.5)) life.inbox.length = 0;
      life.inbox.push(snapshot);
    }
    const end = noise.chance(0.2) ? shared + noise.below(leader.log.length - shared + 1) : leader.log.length;
    if (end > shared) peer.log = leader.log.slice(0, end);
    return end;
  }

  #commit(peer: Peer, life: Life, index: number): void {
    for (; life.commitIndex < index; life.commitIndex++) {
      life.inbox.push({ index: life.commitIndex + 1, command: peer.log[life.commitIndex]?.command });
    }
    this.#applySoon(peer, life);
  }

  /** Applies one message, or all with no turn for promises between them. */
  #applySoon(peer: Peer, life: Life): void {
    if (life.isApplying || life.isStalled || life.inbox.length === 0) return;
    life.isApplying = true;
    this.#sandbox.after(this.#noise.chance(0.3) ? 0 : this.#noise.delayMs(), () => {
      life.isApplying = false;
      if (peer.life !== life || life.isStalled) return;
      for (const message of life.inbox.splice(0, this.#noise.chance(0.4) ? 1 : life.inbox.length))
        life.env.apply(message);
      this.#applySoon(peer, life);
    });
  }
}

function leads({ life }: Peer): boolean {
  return life?.matchIndex !== undefined;
}

function baseOf({ snapshot }: Peer): number {
  return snapshot?.index ?? 0;
}

function save(peer: Peer, snapshot: NonNullable<Peer["snapshot"]>): void {
  peer.snapshot = snapshot;
  peer.life?.env.persister.save(NO_STATE, snapshot.snapshot);
}

/** Positive if the first log is more up to date (§5.4.1). */
function compareLogs({ log: one }: Peer, { log: other }: Peer): number {
  return (one.at(-1)?.term ?? 0) - (other.at(-1)?.term ?? 0) || one.length - other.length;
}
