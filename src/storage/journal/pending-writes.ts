import type { ReadableRecords } from "../tables/records.ts";
import type { JournalRecord } from "./journal-format.ts";
import { OverlaidRecords } from "./overlaid.ts";
import type { Place, Places } from "./places.ts";

/** Where a journal record begins in a value file. */
type Beginning = Pick<Place, "file" | "at">;

/** The most journal records that wait to be indexed. */
const MAX_UNINDEXED = 256;

/**
 * The writes that are in the journal or in the value files, and not in the tables yet.
 *
 * Appends are indexed when somebody reads, and not before. A peer seldom reads what it has just appended, and its reply would wait for the
 * indexes, which have left the processor's cache while the thread waited for the disk.
 */
export class PendingWrites {
  readonly #records: OverlaidRecords;
  readonly #places: Places;
  #unindexed: { readonly record: JournalRecord; readonly from: Beginning | undefined }[] = [];

  constructor(base: ReadableRecords, places: Places) {
    this.#records = new OverlaidRecords(base);
    this.#places = places;
  }

  /** The tables, with all pending writes laid over them. */
  get records(): OverlaidRecords {
    this.#index();
    return this.#records;
  }

  /** The places of all long values, pending or not. */
  get places(): Places {
    this.#index();
    return this.#places;
  }

  /** The number of pending removals. */
  get removals(): number {
    return this.#records.removals;
  }

  /** Adds the writes of a journal record. @param from where the record begins, if it is in a value file. */
  add(record: JournalRecord, from?: Beginning): void {
    const count = this.#unindexed.push({ record, from });
    if (count === MAX_UNINDEXED || record.writes.some(({ append }) => append !== true)) this.#index();
  }

  #index(): void {
    if (this.#unindexed.length === 0) return;
    for (const { record, from } of this.#unindexed) {
      this.#records.add(record.writes);
      this.#places.update(record.writes, record.long, from);
    }
    this.#unindexed = [];
  }
}
