import type { PeerId } from "../../raft/message.ts";
import type { ClusterEvent } from "./cluster-event.ts";

/** For how long an election counts as recent. */
export const RECENT_MS = 600_000;

/** What the events of a cluster show to be wrong at present. The values of the maps are the messages of errors. */
export interface Incidents {
  /** The elections within {@link RECENT_MS}, without transfers of the leadership. */
  readonly recentElections: number;
  /** The peers that have failed, and have not come up since. */
  readonly failures: ReadonlyMap<PeerId, string>;
  /** The peers whose latest repair has failed. */
  readonly failedRepairs: ReadonlyMap<PeerId, string>;
  /** The peers whose latest snapshot of their own state has failed. */
  readonly failedSnapshots: ReadonlyMap<PeerId, string>;
  /** The peers that scrubbing has found fault with, and has left running. */
  readonly findings: ReadonlyMap<PeerId, string>;
  /** The pairs of members whose results have differed. */
  readonly differences: readonly Difference[];
}

interface Difference {
  readonly peers: readonly PeerId[];
  readonly cause: string;
}

/** Derives {@link Incidents} from events. Unlike a counter of the metrics, an incident ends with its cause. */
export class IncidentTracker {
  readonly #now: () => number;
  readonly #times = { leader: [] as number[], transfer: [] as number[] };
  readonly #failures = new Map<PeerId, string>();
  readonly #failedRepairs = new Map<PeerId, string>();
  readonly #failedSnapshots = new Map<PeerId, string>();
  readonly #findings = { store: new Map<PeerId, string>(), state: new Map<PeerId, string>() };
  readonly #errors = [this.#failures, this.#failedRepairs, this.#failedSnapshots, ...Object.values(this.#findings)];
  #differences: readonly Difference[] = [];

  /** @param now a monotonic clock, in milliseconds. */
  constructor(now: () => number) {
    this.#now = now;
  }

  take(event: ClusterEvent): void {
    const { peer } = event;
    switch (event.type) {
      case "leader":
      case "transfer":
        this.#recent(event.type).push(this.#now());
        break;
      case "crash":
      case "disk-full":
      case "directory-absent":
      case "given-up":
      case "wedged":
        note(this.#failures, peer, event.error);
        break;
      case "up":
        this.#failures.delete(peer);
        break;
      case "snapshot-failed":
        note(this.#failedSnapshots, peer, event.error);
        break;
      case "snapshot":
        if (!event.installed) this.#failedSnapshots.delete(peer);
        break;
      case "results-differ":
        this.#differences = [...this.#differences, { peers: [peer, event.other].sort(), cause: event.error.message }];
        break;
      case "repair":
        if (event.stage !== "started")
          note(this.#failedRepairs, peer, event.stage === "done" ? undefined : event.error);
        break;
      case "scrub":
        if (event.outcome !== "skipped")
          note(this.#findings[event.check], peer, event.isStopped ? undefined : event.error);
        break;
      case "membership":
        if (event.change === "removed") this.#forget(peer);
        // A single state differs from no other, and is never compared again.
        if (event.configuration.voters.length + event.configuration.learners.length === 1) this.#findings.state.clear();
    }
  }

  /** Call this when another supervisor has started the peers: the events that ended their incidents were not seen. */
  forgetPeers(): void {
    for (const errors of this.#errors) errors.clear();
    this.#differences = [];
  }

  current(): Incidents {
    return {
      recentElections: Math.max(0, this.#recent("leader").length - this.#recent("transfer").length),
      failures: new Map(this.#failures),
      failedRepairs: new Map(this.#failedRepairs),
      failedSnapshots: new Map(this.#failedSnapshots),
      findings: new Map([...this.#findings.state, ...this.#findings.store]),
      differences: this.#differences,
    };
  }

  #recent(type: "leader" | "transfer"): number[] {
    const [times, since] = [this.#times[type], this.#now() - RECENT_MS];
    while ((times[0] ?? since) < since) times.shift();
    return times;
  }

  #forget(peer: PeerId): void {
    for (const errors of this.#errors) errors.delete(peer);
    this.#differences = this.#differences.filter(({ peers }) => !peers.includes(peer));
  }
}

function note(errors: Map<PeerId, string>, peer: PeerId, error: Error | undefined): void {
  if (error === undefined) errors.delete(peer);
  else errors.set(peer, error.message);
}
