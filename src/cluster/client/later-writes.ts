import { isSamePath } from "../../base/system/real-path.ts";
import { appliedBy, type ChannelReply } from "./protocol.ts";

/*
 * A program that starts a watch of the key-value map and then writes expects the watch to show that write. The watch
 * finds its starting point with a linearizable query, and the obvious solution is to start after the index of the
 * answer. But the program does not wait for that answer, and a write can overtake a query:
 *
 * 1. The watch sends its query, and the program sends a put.
 * 2. The query waits for a round of heartbeats, while the put is committed and applied as entry 8.
 * 3. The query is answered at entry 8. The watch starts after that entry, and misses the put.
 *
 * Holding writes back until the watch has started would delay every writer of the process. Instead the client follows
 * the commands that are sent while a watch is starting, and keeps for each message a bound: an entry that precedes its
 * commands. The bound is at first the latest entry that the client knows of, which is why shared peers and hosts report
 * their progress to idle clients too. Replies then tell where the commands were appended. The watch starts at the
 * lowest bound, or at the index of the answer if that is lower.
 *
 * The client follows messages and not calls, because the result of a resent command has the index of the duplicate, and
 * not the index of the change.
 *
 * Invariant: a watch starts before every command that the process has sent since the watch began. If a command gets no
 * reply, its bound stays low, and the watch may also show some earlier changes.
 */

/** A message with commands, which was sent while a watch was starting. */
interface Sent {
  readonly channel: object;
  readonly firstId: number;
  readonly count: number;
  readonly isWithLeader: () => boolean;
  /** Whether the message was sent to the leader. */
  readonly wasWithLeader: boolean;
  /** Invariant: the message's commands can be applied only after this entry. */
  after: number;
  /** Whether a reply has named the message's commands. From then on `after` does not rise. */
  isPlaced: boolean;
}

/** The watches that began between the same two messages. Each reply visits every start, so they share one. */
interface Start {
  readonly clients: readonly LaterWrites[];
  seen: number;
  readonly sent: Sent[];
  watches: number;
}

/** Identifies a real cluster. A copy of a directory has the same id. */
export interface ClusterIdentity {
  readonly id: string;
  /** Absolute paths. Undefined for a host. */
  readonly directories?: readonly string[];
}

/** The running clients of real clusters, since a process may have several handles of one. */
const running = new Set<LaterWrites>();

/** Finds an entry that precedes all commands that this process sends from some moment on. */
export class LaterWrites {
  readonly #cluster: (() => ClusterIdentity) | undefined;
  readonly #starts = new Set<Start>();
  /** The latest start that this client has made, until it ends. */
  #latest: Start | undefined;
  /**
   * An entry that precedes all future commands: the latest that a peer has applied, or the end of the leader's log.
   * After a restart only the latter is of use, since no peer knows yet what is committed.
   */
  #seen = 0;
  /** The latest term whose leader has reported the end of its log. */
  #term = 0;

  /** @param cluster undefined for a simulation, whose id follows from its seed. */
  constructor(cluster: (() => ClusterIdentity) | undefined) {
    this.#cluster = cluster;
    if (cluster !== undefined) running.add(this);
  }

  /** Follows the commands that are sent until `end` is called, which must happen once. */
  follow() {
    const others = [...running].filter((other) => other !== this && isSame(this.#cluster?.(), other.#cluster?.()));
    const start = this.#startFor([this, ...others]);
    start.watches++;
    return {
      /**
       * The latest entry up to `index` that precedes all those commands. Undefined while the leader has a message whose
       * reply may raise that bound.
       */
      before: (index: number) => {
        const isUndecided = start.sent.some((sent) => !sent.isPlaced && sent.after < index && sent.isWithLeader());
        if (isUndecided) return undefined;
        return start.sent.reduce((least, { after }) => Math.min(least, after), index);
      },
      end: () => {
        if (--start.watches > 0) return;
        for (const client of start.clients) client.#starts.delete(start);
        if (this.#latest === start) this.#latest = undefined;
      },
    };
  }

  /** The latest start if a new one would equal it, and otherwise a new one. */
  #startFor(clients: readonly LaterWrites[]): Start {
    const seen = Math.max(...clients.map((client) => client.#seen));
    const latest = this.#latest;
    const isUnused = latest?.seen === seen && latest.sent.length === 0;
    if (isUnused && clients.every((client) => latest.clients.includes(client))) return latest;
    this.#latest = { clients, seen, sent: [], watches: 0 };
    for (const client of clients) client.#starts.add(this.#latest);
    return this.#latest;
  }

  /** Whether messages with commands must be passed to {@link onSend}, and must ask for the reply `appended`. */
  get isFollowing(): boolean {
    return this.#starts.size > 0;
  }

  onSend(message: Omit<Sent, "wasWithLeader" | "after" | "isPlaced">): void {
    for (const { seen, sent } of this.#starts) {
      const after = Math.max(seen, this.#seen);
      // Once a message is known to precede this one, this one cannot matter.
      if (sent.some((other) => other.isPlaced && other.after < after)) continue;
      sent.push({ ...message, wasWithLeader: message.isWithLeader(), after, isPlaced: false });
    }
  }

  onReply(channel: object, reply: ChannelReply): void {
    if (reply.kind === "leader" && reply.lastIndex !== undefined) this.#onLeader(reply.term, reply.lastIndex);
    this.#seen = Math.max(this.#seen, appliedBy(reply));
    if (!this.isFollowing) return;
    for (const start of this.#starts) {
      for (const sent of start.sent) if (sent.channel === channel) place(sent, reply);
    }
  }

  stop(): void {
    running.delete(this);
  }

  /** A leader appends after `lastIndex`. The bounds fall if the leader lacks uncommitted entries, or etcd was restored. */
  #onLeader(term: number, lastIndex: number): void {
    if (term < this.#term) return;
    const isFirst = this.#term === 0;
    this.#term = term;
    this.#seen = lastIndex;
    for (const start of this.#starts) {
      start.seen = Math.min(start.seen, lastIndex);
      for (const sent of start.sent.filter(({ isPlaced }) => !isPlaced)) {
        // What was sent before there was any leader cannot be in the log yet.
        sent.after = isFirst && !sent.wasWithLeader ? lastIndex : Math.min(sent.after, lastIndex);
      }
    }
  }
}

function isSame(one: ClusterIdentity | undefined, other: ClusterIdentity | undefined): boolean {
  if (one === undefined || one.id !== other?.id) return false;
  const paths = one.directories;
  const otherPaths = other.directories;
  if (paths === undefined || otherPaths === undefined) return paths === otherPaths;
  // Equal paths come first, since a disk may hang.
  if (paths.some((path) => otherPaths.includes(path))) return true;
  return paths.some((path) => otherPaths.some((otherPath) => isSamePath(path, otherPath)));
}

/** Updates `sent.after` with what a reply on its channel tells. */
function place(sent: Sent, reply: ChannelReply): void {
  if (!("count" in reply)) {
    // A peer replies to a command before any report or answer reflects the command's entry. So a message without a reply
    // has no command among the entries that this reply reflects.
    if (!sent.isPlaced) sent.after = Math.max(sent.after, appliedBy(reply));
    return;
  }
  if (reply.firstId < sent.firstId || reply.firstId >= sent.firstId + sent.count) return;
  const wasPlaced = sent.isPlaced;
  sent.isPlaced = true;
  if (reply.kind === "results") {
    // `#seen` may name an entry that was lost since, so a result has the last word.
    sent.after = wasPlaced ? Math.min(sent.after, reply.index - 1) : reply.index - 1;
    return;
  }
  // A placed message keeps its bound, since the bound also covers the later messages that `onSend` has left out.
  if (wasPlaced) return;
  if (reply.kind === "appended") {
    // A deposed leader may append below what is committed, but such entries are never applied.
    sent.after = Math.max(sent.after, reply.index - 1);
  } else if (reply.error.outcome !== "unknown" && reply.count === sent.count) {
    sent.after = Number.POSITIVE_INFINITY;
  }
}
