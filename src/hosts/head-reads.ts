import type { Insistent } from "./etcd.ts";
import type { Layout } from "./layout.ts";
import type { LogReader } from "./log-reader.ts";

/** The surroundings of {@link HeadReads}. */
export interface HeadReadsOptions {
  readonly requests: Insistent;
  readonly layout: Layout;
  readonly reader: LogReader;
  /** The query with this number may be answered from the present state. */
  readonly release: (id: number) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Finds out when linearizable queries may be answered: when this host has carried out the batch that was the last one
 * after the query had come. Everything that was acknowledged before the query is in the log up to there. One look at the
 * head of the log is enough for all queries that wait.
 */
export class HeadReads {
  readonly #options: HeadReadsOptions;
  /** The queries that wait for the next look. */
  #unasked: number[] = [];
  #isAsking = false;
  #isLookDue = false;
  /** The queries that wait until this host has read a revision. */
  #waiting: { readonly revision: number; readonly ids: readonly number[] }[] = [];

  constructor(options: HeadReadsOptions) {
    this.#options = options;
  }

  add(id: number): void {
    this.#unasked.push(id);
    void this.#ask();
  }

  /** Looks at the head without a query, so that a watch that has fallen silent is noticed. */
  look(): void {
    this.#isLookDue = true;
    void this.#ask();
  }

  /** This host has carried out everything up to a revision. */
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
      // A later look holds for earlier queries too. It is lower only if a restore has lost what they wait for.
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
