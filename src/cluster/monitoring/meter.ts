import type { PeerId } from "../../raft/message.ts";
import { performance, queueMicrotask } from "../../timers.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import type { ScrubFinding } from "./scrub-report.ts";

/** How a call ended: with a result, with an error of the state machine, or with the outcome of another error. */
export type CallOutcome = "ok" | "threw" | "not-applied" | "unknown";
export type CallCounts = Readonly<Record<CallOutcome, number>>;

/** The upper bounds of the histogram's buckets in seconds: from 0.1 ms to 6.6 s, each twice the one before. */
export const DURATION_BOUNDS: readonly number[] = Array.from({ length: 17 }, (_, power) => 2 ** power / 10_000);

/** A histogram of durations. */
export interface Durations {
  /** The count of each bucket of {@link DURATION_BOUNDS}, and of all longer durations. Not cumulative. */
  readonly counts: readonly number[];
  /** The sum of all durations in seconds. */
  readonly sum: number;
}

/** Counts the app's calls. It measures their durations only once these were requested, since reading the clock costs more. */
export class CallMeter {
  readonly #counts = {
    propose: { ok: 0, threw: 0, "not-applied": 0, unknown: 0 },
    query: { ok: 0, threw: 0, "not-applied": 0, unknown: 0 },
  };
  #durations: { counts: number[]; sum: number } | undefined;
  readonly #watchers = new Set<(ms: number) => void>();
  /** The time at which the current message of replies arrived, read once for all of them. */
  #now: number | undefined;

  /** Counts a call that has ended. @param startedAt `performance.now()` when the call was made. */
  settled(kind: "propose" | "query", outcome: CallOutcome, startedAt: number): void {
    this.#counts[kind][outcome]++;
    if (this.#durations !== undefined && kind === "propose" && outcome === "ok")
      this.#measure(this.#durations, startedAt);
  }

  /** Adds the duration of a command that has just ended. */
  #measure(durations: { counts: number[]; sum: number }, startedAt: number): void {
    const seconds = Math.max(0, this.#read() - startedAt) / 1_000;
    const found = DURATION_BOUNDS.findIndex((bound) => seconds <= bound);
    const bucket = found === -1 ? DURATION_BOUNDS.length : found;
    durations.counts[bucket] = (durations.counts[bucket] ?? 0) + 1;
    durations.sum += seconds;
    for (const watcher of this.#watchers) watcher(seconds * 1_000);
  }

  /** Reports the exact duration of each acknowledged command, in milliseconds. @returns a function that ends this. */
  watch(watcher: (ms: number) => void): () => void {
    this.durations();
    this.#watchers.add(watcher);
    return () => this.#watchers.delete(watcher);
  }

  counts(kind: "propose" | "query"): CallCounts {
    return { ...this.#counts[kind] };
  }

  /** The durations of the commands that were acknowledged since the first call of this method. */
  durations(): Durations {
    this.#durations ??= { counts: Array(DURATION_BOUNDS.length + 1).fill(0), sum: 0 };
    return { counts: [...this.#durations.counts], sum: this.#durations.sum };
  }

  #read(): number {
    if (this.#now === undefined) {
      this.#now = performance.now();
      queueMicrotask(() => {
        this.#now = undefined;
      });
    }
    return this.#now;
  }
}

/** Counts of what happened to one peer since the supervisor started. */
export interface PeerTally {
  /** How often `crash()` ended its thread. */
  readonly requestedCrashes: number;
  /** How often its thread ended for another reason. */
  readonly crashes: number;
  /** How often the restart policy started it again. */
  readonly restarts: number;
  readonly givenUp: number;
  /** Snapshots that it took itself. */
  readonly snapshotsTaken: number;
  /** Snapshots that its leader sent. */
  readonly snapshotsInstalled: number;
  readonly snapshotFailures: number;
  /** The size of the latest snapshot; 0 if there is none. */
  readonly snapshotBytes: number;
  /** The findings of scrubbing about its store and its state, by outcome. */
  readonly scrubs: Record<ScrubFinding["outcome"], number>;
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** Counts events. */
export class EventMeter {
  /** The number of elected leaders. Of two that one message reports, only the last is counted. */
  elections = 0;
  /** The number of events that were dropped because a reader had too many unread ones, for all readers together. */
  dropped = 0;
  /** The committed changes of the members. */
  readonly changes = { added: 0, promoted: 0, removed: 0 };
  /** The number of leadership transfers. */
  transfers = 0;
  /** The repairs that have reached each stage. */
  readonly repairs = { started: 0, done: 0, failed: 0 };
  #tallies: ReadonlyMap<PeerId, Writable<PeerTally>> = new Map();

  constructor(peers: readonly PeerId[]) {
    this.setPeers(peers);
  }

  /** Follows a change of the peers. The tallies of removed ones are dropped. */
  setPeers(peers: readonly PeerId[]): void {
    this.#tallies = new Map(
      peers.map((peer) => [
        peer,
        this.#tallies.get(peer) ?? {
          requestedCrashes: 0,
          crashes: 0,
          restarts: 0,
          givenUp: 0,
          snapshotsTaken: 0,
          snapshotsInstalled: 0,
          snapshotFailures: 0,
          snapshotBytes: 0,
          scrubs: { sound: 0, damaged: 0, diverged: 0, disputed: 0, skipped: 0 },
        },
      ]),
    );
  }

  take(event: ClusterEvent): void {
    if (event.type === "leader") this.elections++;
    else if (event.type === "membership") this.changes[event.change]++;
    else if (event.type === "transfer") this.transfers++;
    else if (event.type === "repair") this.repairs[event.stage]++;
    const tally = this.#tallies.get(event.peer);
    if (tally === undefined) return;
    switch (event.type) {
      case "crash":
        if (event.requested) tally.requestedCrashes++;
        else tally.crashes++;
        break;
      case "restart":
        tally.restarts++;
        break;
      case "given-up":
        tally.givenUp++;
        break;
      case "snapshot":
        if (event.installed) tally.snapshotsInstalled++;
        else tally.snapshotsTaken++;
        tally.snapshotBytes = event.bytes;
        break;
      case "scrub":
        tally.scrubs[event.outcome]++;
        break;
      case "snapshot-failed":
        tally.snapshotFailures++;
    }
  }

  tallies(): ReadonlyMap<PeerId, PeerTally> {
    return this.#tallies;
  }
}
