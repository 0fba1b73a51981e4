import { isSameConfiguration } from "./configuration.ts";
import { demand } from "./rules.ts";
import type { Configuration, ConfigurationAt, Entries, Snapshot, Start } from "./trace.ts";

/** What is known of an entry. */
export interface Entry {
  readonly term: number;
  /** A number that identifies the content. Undefined while it is not known. */
  value: number | undefined;
  /** Set if the entry is known to change the membership. */
  readonly configuration?: Configuration | undefined;
}

/** A log as in the specification: a sequence of entries. It keeps the entries that the peer compacts. */
export class PlainLog {
  /** The entry before the first one here: the last entry of a snapshot, or index 0. */
  #base: { readonly index: number; readonly term: number };
  #entries: Entry[] = [];
  /** The configuration of the snapshot or of entry 1, which is committed, and then those of later entries. */
  #configurations: readonly [ConfigurationAt, ...ConfigurationAt[]];

  constructor(
    base: { readonly index: number; readonly term: number },
    configurations: readonly [ConfigurationAt, ...ConfigurationAt[]],
  ) {
    this.#base = base;
    this.#configurations = configurations;
  }

  /** The log with which an incarnation started. The record has only the terms and the configurations. */
  static stored({ stored, scanned = [] }: Start): PlainLog {
    const { firstIndex, lastIndex, terms, snapshot, configuration, configurations = scanned } = stored;
    const termOf = (index: number) => terms.findLast((run) => run.firstIndex <= index)?.term ?? 0;
    const base = { index: firstIndex - 1, term: firstIndex === 1 ? 0 : termOf(firstIndex - 1) };
    const log = new PlainLog(base, [{ index: snapshot?.index ?? 1, configuration }, ...configurations]);
    for (let index = firstIndex; index <= lastIndex; index++) log.append({ term: termOf(index), value: undefined });
    return log;
  }

  get baseIndex(): number {
    return this.#base.index;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  /** Dissertation 4.1: a server uses the latest configuration in its log, committed or not. */
  get configuration(): Configuration {
    return this.configurationAt(this.lastIndex).configuration;
  }

  /** The latest configuration up to this entry. */
  configurationAt(index: number): ConfigurationAt {
    return this.#configurations.findLast((each) => each.index <= index) ?? this.#configurations[0];
  }

  at(index: number): Entry | undefined {
    return index > this.#base.index ? this.#entries[index - this.#base.index - 1] : undefined;
  }

  termAt(index: number): number | undefined {
    return index === this.#base.index ? this.#base.term : this.at(index)?.term;
  }

  append(entry: Entry): void {
    this.#entries.push(entry);
    const { configuration } = entry;
    if (configuration !== undefined)
      this.#configurations = [...this.#configurations, { index: this.lastIndex, configuration }];
  }

  truncateFrom(index: number): void {
    this.#entries.splice(index - this.#base.index - 1);
    const [first, ...later] = this.#configurations;
    this.#configurations = [first, ...later.filter((each) => each.index < index)];
  }

  /** §7: a snapshot replaces all entries. Only its last index and term and its configuration remain. */
  resetTo({ index, term, configuration = this.#configurations[0].configuration }: Snapshot): void {
    this.#base = { index, term };
    this.#configurations = [{ index, configuration }];
    this.#entries.length = 0;
  }

  copy(): PlainLog {
    const copy = new PlainLog(this.#base, this.#configurations);
    copy.#entries = [...this.#entries];
    return copy;
  }

  /** Whether the log has this entry. Entries before the base are committed, and so they count as equal. */
  has(index: number, { term, value, configuration }: Entry): boolean {
    if (index <= this.#base.index) return true;
    const own = this.at(index);
    if (own?.configuration !== undefined && !isSameConfiguration(own.configuration, configuration)) return false;
    return own !== undefined && own.term === term && sameValue(own, value);
  }
}

/** Whether an entry has this content. If its content was not known, the entry adopts it (Log Matching). */
export function sameValue(entry: Entry, value: number | undefined): boolean {
  entry.value ??= value;
  return value === undefined || entry.value === value;
}

/** Calls `visit` for each entry. */
export function eachEntry(batches: readonly Entries[], visit: (index: number, entry: Entry) => void): void {
  for (const { firstIndex, lastIndex, term, digests, configuration } of batches) {
    demand(
      digests.byteLength === 4 * (lastIndex - firstIndex + 1),
      "logMatching",
      () => `entries ${firstIndex}..${lastIndex} with ${digests.byteLength / 4} contents`,
    );
    const view = new DataView(digests.buffer, digests.byteOffset, digests.byteLength);
    for (let index = firstIndex; index <= lastIndex; index++) {
      visit(index, { term, value: view.getUint32(4 * (index - firstIndex)), configuration });
    }
  }
}
