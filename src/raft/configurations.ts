import { type Batch, type Configuration, type ConfigurationEntry, configurationIn } from "./entry.ts";
import type { Log } from "./log.ts";
import type { PeerId } from "./message.ts";

/** How much of the log is read at a time when it is searched for configurations. */
const SCAN_BYTES = 1 << 20;

/**
 * The configurations of a peer's snapshot and log. A peer uses the latest one, committed or not, and falls back to the
 * one before when that entry is truncated (dissertation 4.1).
 */
export class Configurations {
  /** Ascending, and never empty. The first one is committed. */
  #entries: ConfigurationEntry[];
  #latest: ConfigurationEntry;

  /** @param later the configurations in the log after the committed one. */
  constructor(committed: ConfigurationEntry, later: readonly ConfigurationEntry[]) {
    this.#entries = [committed, ...later];
    this.#latest = later.at(-1) ?? committed;
  }

  get latest(): Configuration {
    return this.#latest.configuration;
  }

  /** An index from which `latest` is in effect. */
  get latestIndex(): number {
    return this.#latest.index;
  }

  /** The configuration after the entry at `index`, which is not before the snapshot. */
  at(index: number): Configuration {
    return (this.#entries.findLast((entry) => entry.index <= index) ?? (this.#entries[0] as ConfigurationEntry))
      .configuration;
  }

  /** Records a batch that was appended to the log. */
  appended(batch: Batch): void {
    const entry = configurationIn(batch);
    if (entry !== undefined) this.#set([...this.#entries, entry]);
  }

  /** Records that the entries from `index` on were deleted. */
  truncatedFrom(index: number): void {
    if (index <= this.#latest.index) this.#set(this.#entries.filter((entry) => entry.index < index));
  }

  /** Discards the configurations that a snapshot at `index` makes obsolete. */
  compactedTo(index: number): void {
    this.#set([{ index, configuration: this.at(index) }, ...this.#entries.filter((entry) => entry.index > index)]);
  }

  /** Records that a snapshot has replaced the log. */
  resetTo({ index, configuration }: ConfigurationEntry): void {
    this.#set([{ index, configuration }]);
  }

  #set(entries: ConfigurationEntry[]): void {
    this.#entries = entries;
    this.#latest = entries.at(-1) as ConfigurationEntry;
  }
}

/** Reads the log after `index` for its configurations. */
export function scanConfigurations(log: Log, index: number): ConfigurationEntry[] {
  const found: ConfigurationEntry[] = [];
  for (let next = index + 1; next <= log.lastIndex;) {
    for (const batch of log.read(next, log.lastIndex, SCAN_BYTES)) {
      const entry = configurationIn(batch);
      if (entry !== undefined) found.push(entry);
      next = batch.lastIndex + 1;
    }
  }
  return found;
}

/** The voters, and then the learners. */
export function membersOf({ voters, learners = [] }: Configuration): readonly PeerId[] {
  return [...voters, ...learners];
}
