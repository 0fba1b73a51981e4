import { EtcdError } from "../etcd/errors.ts";
import type { Message } from "../etcd/proto/messages.ts";
import { RaftError } from "../raft/errors.ts";
import type { Clock } from "./clock.ts";
import { type Insistent, isRefusal } from "./etcd.ts";
import type { Layout } from "./layout.ts";

/** How long a member may be behind what others have told, in milliseconds. Then another one is watched. */
const MAX_LAG_MS = 2_000;
/** The wait before a watch that has broken off is begun again, in milliseconds. */
const RETRY_MS = 50;
/** How many batches are read first, and about how many bytes at a time after that, while the log is loaded. */
const FIRST_PAGE = 16;
const PAGE_BYTES = 4 << 20;

/** What is put into the log. */
export type KeyValue = Pick<Message<"KeyValue">, "key" | "value" | "mod_revision">;

/** The last batch that was read: the revision and the value of the key `head`. */
interface Head {
  readonly revision: number;
  readonly value: string;
}

/** The surroundings of a log reader. */
export interface LogReaderOptions {
  readonly requests: Insistent;
  readonly layout: Layout;
  readonly clock: Clock;
  /** Takes the guards, manifests and batches in order. It must be synchronous. */
  readonly onPut: (kv: KeyValue) => void;
  /** The log cannot be followed any further: this host must load the state anew. */
  readonly onLost: (error: unknown) => void;
}

/**
 * Reads a log in the order of its revisions, and each put once.
 *
 * A watch goes on behind the last revision that was read, at any member. After a break the history may be another one,
 * if etcd was restored from a backup. So before anything is taken from a new watch, the last batch is looked up at its
 * revision.
 */
export class LogReader {
  readonly #options: LogReaderOptions;
  /** The watch has brought everything up to this revision. */
  #revision = 0;
  /** All batches up to this one were read. It may be ahead of the watch: see `put`. */
  #head: Head = headOf(undefined);
  #endWatch = () => {};
  #isOver = false;
  /** The latest revision that others have told of. */
  #expected = 0;
  #isLagWatched = false;

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** All batches up to this revision were read. */
  get revision(): number {
    return Math.max(this.#revision, this.#head.revision);
  }

  /**
   * This host has put a batch into the log, when the key `head` was `previous`. If the batch named there was the last one
   * read, this one need not come back with the watch first. No guard can be between them: the batch would have been refused.
   */
  put(batch: KeyValue, previous: KeyValue | undefined): void {
    if (this.#isOver) return;
    const { revision, value } = headOf(previous);
    // After a backup was restored, another batch may have the same revision.
    if (this.#head.revision !== revision || this.#head.value !== value) {
      this.expect(batch.mod_revision);
      return;
    }
    try {
      this.#take(batch);
    } catch (error) {
      this.end();
      this.#options.onLost(error);
    }
  }

  /**
   * Reads the log as it was at a revision, from a generation on, and then what follows.
   * @throws EtcdError `OUT_OF_RANGE` if etcd has compacted that revision meanwhile.
   */
  async begin(revision: number, generation: number): Promise<void> {
    const { requests, layout, onPut } = this.#options;
    const at = { revision } as const;
    const log = (await this.#readAll(at)).filter(({ mod_revision }) => mod_revision > generation);
    const { kvs } = await requests.call("Range", { key: layout.head, ...at });
    // Nothing was taken before everything was read, so this can be repeated.
    for (const kv of log.sort((one, other) => one.mod_revision - other.mod_revision)) onPut(kv);
    this.#head = headOf(kvs[0]);
    this.#revision = revision;
    this.#watch();
  }

  /** Reads all batches in the order of their keys, as many at a time as have about {@link PAGE_BYTES}. */
  async #readAll(at: { readonly revision: number }): Promise<KeyValue[]> {
    const { requests, layout } = this.#options;
    const all: KeyValue[] = [];
    let { key, range_end } = layout.batches();
    let bytes = 0;
    for (let limit = FIRST_PAGE; ; limit = Math.max(1, Math.floor((PAGE_BYTES * all.length) / bytes))) {
      const { kvs, more } = await requests.call("Range", { key, range_end, limit, ...at });
      for (const kv of kvs) {
        all.push(kv);
        bytes += kv.value.length;
      }
      const last = kvs.at(-1);
      if (!more || last === undefined) return all;
      key = `${last.key}\0`;
    }
  }

  /** Others have told of this revision. If it does not come soon, another member is watched. */
  expect(revision: number): void {
    this.#expected = Math.max(this.#expected, revision);
    if (this.#isLagWatched || this.revision >= revision) return;
    this.#isLagWatched = true;
    const before = this.#expected;
    void this.#options.clock.delay(MAX_LAG_MS).then(() => {
      this.#isLagWatched = false;
      if (this.#isOver || this.revision >= this.#expected) return;
      if (this.revision < before) this.#watchAgain();
      this.expect(this.#expected);
    });
  }

  end(): void {
    this.#isOver = true;
    this.#endWatch();
  }

  #watchAgain(): void {
    this.#endWatch();
    this.#options.requests.etcd.moveOn();
    this.#watch();
  }

  #watch(): void {
    const { requests, layout, clock, onLost } = this.#options;
    /** What has arrived before the history was checked. Undefined afterwards. */
    let early: Message<"WatchResponse">[] | undefined = [];
    let isCurrent = true;
    const lose = (error: unknown) => {
      if (!isCurrent || this.#isOver) return;
      this.end();
      onLost(error);
    };
    const endWatch = requests.etcd.watch(
      { ...layout.log, start_revision: this.#revision + 1, filters: ["NODELETE"] },
      {
        onResponse: (response) => {
          if (response.compact_revision > 0) {
            lose(new RaftError("ERR_COMPACTED", "etcd has compacted a part of the log that this host has not read"));
          } else if (response.canceled) {
            this.#watchAgain();
          } else if (response.created) {
            this.#checkHistory().then(() => {
              const waiting = early ?? [];
              early = undefined;
              for (const one of waiting) if (isCurrent) this.#read(one, lose);
            }, lose);
          } else if (early !== undefined) early.push(response);
          else this.#read(response, lose);
        },
        onEnd: () => {
          if (!isCurrent) return;
          isCurrent = false;
          requests.etcd.moveOn();
          void clock.delay(RETRY_MS).then(() => this.#isOver || this.#watch());
        },
      },
    );
    this.#endWatch = () => {
      isCurrent = false;
      endWatch();
    };
  }

  #read({ events }: Message<"WatchResponse">, lose: (error: unknown) => void): void {
    try {
      for (const { kv } of events) {
        if (kv === undefined || kv.mod_revision <= this.#revision) continue;
        this.#revision = kv.mod_revision;
        this.#take(kv);
      }
    } catch (error) {
      lose(error);
    }
  }

  #take(kv: KeyValue): void {
    const { layout, onPut } = this.#options;
    if (kv.key !== layout.guard && kv.key !== layout.manifest) {
      if (kv.mod_revision <= this.#head.revision) return;
      this.#head = { revision: kv.mod_revision, value: kv.key };
    }
    onPut(kv);
  }

  /** @throws RaftError `ERR_STORAGE_LOST` if the last batch is not in etcd's history, or nobody can tell any more. */
  async #checkHistory(): Promise<void> {
    if (this.#head.revision === 0) return;
    const { requests, layout } = this.#options;
    const { revision, value } = this.#head;
    try {
      const {
        kvs: [head],
      } = await requests.call("Range", { key: layout.head, revision });
      if (head?.mod_revision === revision && textOf(head.value) === value) return;
    } catch (error) {
      if (!(error instanceof EtcdError) || !isRefusal(error)) throw error;
    }
    throw new RaftError(
      "ERR_STORAGE_LOST",
      `etcd does not have the batch of revision ${revision} in its history: it was restored from a backup, or compacted`,
    );
  }
}

/** @param head the key `head`; undefined if there was no batch yet. */
function headOf(head: KeyValue | undefined): Head {
  return head === undefined ? { revision: 0, value: "" } : { revision: head.mod_revision, value: textOf(head.value) };
}

function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString("latin1");
}
