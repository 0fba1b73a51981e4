import type { Message } from "../../../src/services/etcd/proto/messages.ts";

export type Entry = Pick<Message<"KeyValue">, "key" | "create_revision" | "mod_revision" | "version" | "lease"> & {
  readonly value: string;
};

export interface Change {
  readonly type: "PUT" | "DELETE";
  readonly key: string;
  readonly value: string;
  readonly mod_revision: number;
  readonly before: string | undefined;
}

/** etcd's keys in the simplest way: a copy of everything for each revision. */
export class Model {
  /** The keys at each revision, from 1 on. */
  readonly #states: Map<string, Entry>[] = [new Map(), new Map()];
  readonly changes: Change[] = [];
  compacted = -1;
  #next: Map<string, Entry> | undefined;

  get revision(): number {
    return this.#states.length - 1;
  }

  /** Of the changes that `write` makes, all of one revision. */
  change<Result>(write: () => Result): Result {
    try {
      return write();
    } finally {
      if (this.#next !== undefined) this.#states.push(this.#next);
      this.#next = undefined;
    }
  }

  at(revision = this.revision): Entry[] {
    const state = this.#next ?? this.#states[revision] ?? new Map<string, Entry>();
    return [...state.values()].sort((one, other) => (one.key < other.key ? -1 : 1));
  }

  get(key: string): Entry | undefined {
    return this.at().find((entry) => entry.key === key);
  }

  put(key: string, value: string, lease: bigint): void {
    const before = this.get(key);
    const mod_revision = this.#begin();
    const { create_revision, version } = before ?? { create_revision: mod_revision, version: 0 };
    this.#next?.set(key, { key, value, lease, mod_revision, create_revision, version: version + 1 });
    this.changes.push({ type: "PUT", key, value, mod_revision, before: before?.value });
  }

  delete(keys: readonly string[]): void {
    for (const key of keys) {
      const before = this.get(key)?.value;
      const mod_revision = this.#begin();
      this.#next?.delete(key);
      this.changes.push({ type: "DELETE", key, value: "", mod_revision, before });
    }
  }

  #begin(): number {
    this.#next ??= new Map(this.#states.at(-1));
    return this.#states.length;
  }
}

/** Whether a key is in a range, as etcd's documentation says it. */
export function isIn(key: string, start: string, end: string): boolean {
  if (end === "") return key === start;
  return end === "\0" ? key >= start : key >= start && key < end;
}
