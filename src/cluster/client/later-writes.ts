import { isSamePath } from "../../base/real-path.ts";
import { appliedBy, type ChannelReply } from "./protocol.ts";

/** A message with commands, which was sent while a watch was starting. */
interface Sent {
  readonly channel: object;
  readonly firstId: number;
  readonly count: number;
  readonly isWithLeader: () => boolean;
  /** Whether it was sent to the leader. */
  readonly wasWithLeader: boolean;
  /** Invariant: its commands can be applied only after this entry. */
  after: number;
  /** Whether a reply has concerned it. From then on `after` does not rise. */
  isPlaced: boolean;
}

/** Identifies a real cluster. A copy of a directory has the same id. */
export interface ClusterIdentity {
  readonly id: string;
  /** Absolute paths. Undefined for a host. */
  readonly directories?: readonly string[];
}

/** The running clients of real clusters, since a process may have several handles of one. */
const running = new Set<LaterWrites>();

/**
 * Finds an entry that precedes the commands that this process sends from some moment on, where a watch can start.
 * It follows messages and not calls: the result of a resent command has the index of the duplicate, not of the change.
 */
export class LaterWrites {
  readonly #cluster: (() => ClusterIdentity) | undefined;
  readonly #starts = new Set<{ seen: number; readonly sent: Sent[] }>();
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

  /** Follows the commands that are sent until `end` is called. */
  follow() {
    const others = [...running].filter((other) => other !== this && isSame(this.#cluster?.(), other.#cluster?.()));
    const clients = [this, ...others];
    const start = { seen: Math.max(...clients.map((client) => client.#seen)), sent: [] as Sent[] };
    for (const client of clients) client.#starts.add(start);
    return {
      /** The latest entry up to `index` that precedes them all; undefined while the leader is about to tell more. */
      before: (index: number) => {
        const isUndecided = start.sent.some((sent) => !sent.isPlaced && sent.after < index && sent.isWithLeader());
        if (isUndecided) return undefined;
        return start.sent.reduce((least, { after }) => Math.min(least, after), index);
      },
      end: () => {
        for (const client of clients) client.#starts.delete(start);
      },
    };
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

  /** A leader appends after `lastIndex`. The bounds fall if it lacks uncommitted entries, or etcd was restored. */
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
    // A peer replies to the commands that it has applied before it reports them, or answers a query that reflects them.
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
  // One that was placed keeps its place, since it stands in for the later messages that `onSend` has left out.
  if (wasPlaced) return;
  if (reply.kind === "appended") {
    // A deposed leader may append below what is committed, but such entries are never applied.
    sent.after = Math.max(sent.after, reply.index - 1);
  } else if (reply.error.outcome !== "unknown" && reply.count === sent.count) {
    sent.after = Number.POSITIVE_INFINITY;
  }
}
