import type { Insistent } from "./etcd.ts";
import type { Layout } from "./layout.ts";
import type { LogReader } from "./log-reader.ts";

/** The dependencies of {@link HeadReads}. */
export interface HeadReadsOptions {
  readonly requests: Insistent;
  readonly layout: Layout;
  readonly reader: LogReader;
  /** The query with this id may be answered from the current state. */
  readonly release: (id: number) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Decides when linearizable queries may be answered: once this host has applied the batch that was the head of the log
 * at some point after the query arrived. Everything acknowledged before the query is at or before that batch. One read
 * of the head serves all waiting queries.
 */
export class HeadReads {
  readonly #options: HeadReadsOptions;
  /** The queries waiting for the next read of the head. */
  #unasked: number[] = [];
  #isAsking = false;
  #isLookDue = false;
  /** The queries waiting for this host to reach a revision. */
  #waiting: { readonly revision: number; readonly ids: readonly number[] }[] = [];

  constructor(options: HeadReadsOptions) {
    this.#options = options;
  }

  add(id: number): void {
    this.#unasked.push(id);
    void this.#ask();
  }

  /** Reads the head even without a query, to detect a stalled watch. */
  look(): void {
    this.#isLookDue = true;
    void this.#ask();
  }

  /** This host has applied everything up to `revision`. */
  reached(revision: number): void {
    while (this.#waiting[0] !== undefined && this.#waiting[0].revision <= revision) {
      for (const id of this.#waiting.shift()?.ids ?? []) this.#options.release(id);
    }
  }

  async #ask(): Promise<void> {
    if (this.#isAsking || (this.#unasked.length === 0 && !this.#isLookDue)) return;
    this.#isLookDue = false;
    this.#isAsking = true;
    const ids = this.#unasked;
    this.#unasked = [];
    const { requests, layout, reader, onFailed } = this.#options;
    try {
      const known = reader.head;
      const { kvs } = await requests.call("Range", { key: layout.head, keys_only: true });
      const revision = kvs[0]?.mod_revision ?? 0;
      if (revision < known) return reader.restored();
      // A later read is valid for earlier queries too. It is lower only if a restore lost the batch they wait for.
      this.#waiting = this.#waiting.map((waiting) => ({ ...waiting, revision: Math.min(waiting.revision, revision) }));
      if (ids.length > 0) this.#waiting.push({ revision, ids });
      this.reached(reader.revision);
      reader.expect(revision);
    } catch (error) {
      onFailed(error);
    }
    this.#isAsking = false;
    void this.#ask();
  }
}
