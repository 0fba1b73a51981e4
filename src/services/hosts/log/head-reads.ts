import type { LogReader } from "./log-reader.ts";
import type { PrefixClient } from "./stored-log.ts";

export interface HeadReadsOptions extends PrefixClient {
  readonly reader: Pick<LogReader, "head" | "expect" | "restored">;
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
  #pending: number[] = [];
  #isReading = false;
  #isPollDue = false;
  /** The queries waiting for this host to reach a revision. */
  #waiting: { readonly revision: number; readonly ids: readonly number[] }[] = [];

  constructor(options: HeadReadsOptions) {
    this.#options = options;
  }

  add(id: number): void {
    this.#pending.push(id);
    void this.#readHead();
  }

  /** Reads the head even without a query, to detect a stalled watch. */
  poll(): void {
    this.#isPollDue = true;
    void this.#readHead();
  }

  /** This host has applied everything up to `revision`. */
  reached(revision: number): void {
    while (this.#waiting[0] !== undefined && this.#waiting[0].revision <= revision) {
      for (const id of this.#waiting.shift()?.ids ?? []) this.#options.release(id);
    }
  }

  async #readHead(): Promise<void> {
    if (this.#isReading || (this.#pending.length === 0 && !this.#isPollDue)) return;
    this.#isPollDue = false;
    this.#isReading = true;
    const ids = this.#pending;
    this.#pending = [];
    const { requests, layout, reader, onFailed } = this.#options;
    try {
      const known = reader.head;
      const { kvs } = await requests.call("Range", { key: layout.head, keys_only: true });
      const revision = kvs[0]?.mod_revision ?? 0;
      if (revision < known) return reader.restored();
      // A later read is valid for earlier queries too. It is lower only if a restore lost the batch they wait for.
      this.#waiting = this.#waiting.map((waiting) => ({ ...waiting, revision: Math.min(waiting.revision, revision) }));
      if (ids.length > 0) this.#waiting.push({ revision, ids });
      this.reached(reader.head);
      reader.expect("head", revision);
    } catch (error) {
      onFailed(error);
    }
    this.#isReading = false;
    void this.#readHead();
  }
}
