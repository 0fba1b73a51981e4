import type { PeerId } from "../../raft/message.ts";

/** A member lags if it has not applied an entry that was committed this long ago. */
export const LAG_MS = 30_000;
/**
 * The period over which a member that is behind must gain on the commits. A member is also excused for this long after
 * it has come up, or has received its first snapshot.
 */
const WINDOW_MS = 5_000;
/** Samples that are closer than this are merged. */
const RESOLUTION_MS = 250;

/** A member's status, as far as it concerns lag. */
export interface MemberProgress {
  readonly id: PeerId;
  readonly state: string;
  readonly commitIndex: number;
  readonly lastApplied: number;
  /** Whether it is receiving or restoring a snapshot. */
  readonly isReceiving: boolean;
}

interface Sample {
  readonly at: number;
  readonly committed: number;
  readonly members: readonly MemberProgress[];
}

/** Finds the members that are up but stay behind. It only reads their status, so a sleeping cluster sleeps on. */
export class LagTracker {
  readonly #now: () => number;
  readonly #members: () => readonly MemberProgress[];
  /** In order. Only the first may be older than {@link LAG_MS}. */
  readonly #samples: Sample[] = [];
  /** When a member was last seen down, or busy with its first snapshot. */
  readonly #excusedAt = new Map<PeerId, number>();
  /** When a member last installed a snapshot. It has no entry once it has caught up. */
  readonly #installedAt = new Map<PeerId, number>();

  /** @param now a monotonic clock, in milliseconds. */
  constructor(now: () => number, members: () => readonly MemberProgress[]) {
    this.#now = now;
    this.#members = members;
  }

  /** Call at least once a second. */
  sample(): Sample {
    const at = this.#now();
    const members = this.#members();
    const samples = this.#samples;
    const sample = { at, members, committed: Math.max(...members.map(({ commitIndex }) => commitIndex)) };
    if (at - (samples.at(-2)?.at ?? Number.NEGATIVE_INFINITY) < RESOLUTION_MS) samples.pop();
    samples.push(sample);
    while ((samples[1]?.at ?? at) <= at - LAG_MS) samples.shift();
    const recent = this.#committedBy(at - WINDOW_MS);
    for (const { id, state, lastApplied, isReceiving } of members) {
      if (state !== "up" || lastApplied >= recent) this.#installedAt.delete(id);
      const isExcused = state !== "up" || (isReceiving && !this.#installedAt.has(id));
      if (isExcused || !this.#excusedAt.has(id)) this.#excusedAt.set(id, at);
    }
    return sample;
  }

  /** Notes that a member has installed a snapshot of its leader. */
  installed(id: PeerId): void {
    if (!this.#installedAt.has(id)) this.#excusedAt.set(id, this.#now());
    this.#installedAt.set(id, this.#now());
  }

  /** The members that lag, and are not catching up. */
  lagging(): PeerId[] {
    const { at, committed, members } = this.sample();
    return members.flatMap(({ id, lastApplied }) => {
      const isExcused = at - (this.#excusedAt.get(id) ?? at) < WINDOW_MS;
      if (isExcused || lastApplied >= this.#committedBy(at - LAG_MS)) return [];
      // A gain through a snapshot does not count.
      const since = Math.max(at - WINDOW_MS, this.#installedAt.get(id) ?? 0);
      const before = this.#samples.find((sample) => sample.at > since);
      const applied = before?.members.find((member) => member.id === id)?.lastApplied ?? lastApplied;
      return lastApplied - applied > committed - (before?.committed ?? committed) ? [] : [id];
    });
  }

  #committedBy(time: number): number {
    return this.#samples.findLast(({ at }) => at <= time)?.committed ?? 0;
  }
}
