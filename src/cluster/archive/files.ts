import { RaftError } from "../../base/errors/errors.ts";
import { type Backoff, backoff } from "../../base/time/backoff.ts";
import { type Clock, NODE_CLOCK, sleep } from "../../base/time/clock.ts";
import { parseBatches } from "../../raft/entry.ts";
import type { Bucket } from "./buckets/bucket.ts";
import { UnorderedListing } from "./buckets/bucket-rules.ts";
import {
  checksumOf,
  decodeFile,
  encodeFile,
  type LogHeader,
  type Segment,
  segmentFile,
  type TakeoverHeader,
} from "./format.ts";

const RETRY_MS: Backoff = [50, 3_000];
/** How many segments are requested ahead of the one that is being used. Most are small, so latency bounds the rate. */
const SEGMENTS_AHEAD = 32;
const DELETES_IN_FLIGHT = 8;

/** A file that is missing or fails its checksum. */
export class DamagedFile extends RaftError {
  /** The archive's URL, a slash, and the file's name. */
  readonly where: string;
  readonly problem: "is missing" | "fails its checksum" | "does not continue the segment before it";

  constructor(where: string, problem: DamagedFile["problem"]) {
    super("ERR_STORAGE_CORRUPT", `${where} ${problem}`);
    this.where = where;
    this.problem = problem;
  }
}

export interface FilesOptions {
  /** How often a request is sent before its error is thrown. */
  readonly attempts: number;
  readonly signal?: AbortSignal | undefined;
  /** Default: real time. */
  readonly clock?: Clock | undefined;
}

/** Reads and writes the files of an archive, and repeats the requests that fail. Its methods throw as `Bucket` does. */
export class ArchiveFiles {
  readonly url: string;
  readonly clock: Clock;
  /** The requests that have succeeded and failed, and the bytes of the files that were read and created. */
  readonly counts = { successes: 0, failures: 0, read: 0, created: 0 };
  readonly #bucket: Bucket;
  readonly #options: FilesOptions;

  constructor(bucket: Bucket, options: FilesOptions) {
    this.url = bucket.url;
    this.clock = options.clock ?? NODE_CLOCK;
    this.#bucket = bucket;
    this.#options = options;
  }

  /** Undefined if there is no such file. */
  async get(name: string): Promise<Uint8Array | undefined> {
    const bytes = await this.#request(() => this.#bucket.get(name, this.#options.signal));
    this.counts.read += bytes?.byteLength ?? 0;
    return bytes;
  }

  /** Whether a file exists. It lists the file instead of reading it, since reading a missing key may get a 403. */
  async has(name: string): Promise<boolean> {
    const [folder = "", file = ""] = name.split("/");
    for await (const found of this.list(folder, String, file.slice(0, -1))) {
      if (found >= file) return found === file;
    }
    return false;
  }

  /** Whether a single request finds a file. Only true is certain: every failure gives false. */
  async probe(name: string): Promise<boolean> {
    return (await this.#bucket.get(name, this.#options.signal).catch(() => undefined)) !== undefined;
  }

  /** @throws DamagedFile; RaftError as `decodeFile` does. */
  async read<Header>(name: string): Promise<{ header: Header; payload: Buffer; checksum: number; format: number }> {
    const where = `${this.url}/${name}`;
    const bytes = await this.get(name);
    if (bytes === undefined) throw new DamagedFile(where, "is missing");
    const checksum = checksumOf(name, bytes);
    if (checksum === undefined) throw new DamagedFile(where, "fails its checksum");
    const [header, payload, format] = await decodeFile<Header>(where, bytes);
    return { header, payload, checksum, format };
  }

  /** @returns the damage instead of throwing it, since the segments before it remain usable. */
  async segment(number: number): Promise<Segment | DamagedFile> {
    try {
      const { header, payload, checksum } = await this.read<LogHeader | TakeoverHeader>(segmentFile(number));
      return { ...header, number, checksum, batches: parseBatches(payload) };
    } catch (error) {
      if (error instanceof DamagedFile) return error;
      throw error;
    }
  }

  /** The segments from `first` to `last`, in order. */
  segments(first: number, last: number): AsyncGenerator<Segment | DamagedFile> {
    return readAhead(first, last, SEGMENTS_AHEAD, (number) => this.segment(number));
  }

  /**
   * Creates a file, unless it exists.
   * @returns its checksum, and whether it was created. If not, the file may still be this one, from a request that was
   * repeated.
   */
  async create(name: string, header: object, payload?: readonly Uint8Array[], format?: number) {
    const bytes = await encodeFile(name, header, payload, format);
    const isCreated = await this.#request(() => this.#bucket.create(name, bytes, this.#options.signal));
    if (isCreated) this.counts.created += bytes.byteLength;
    return { isCreated, checksum: checksumOf(name, bytes) as number };
  }

  /** Creates an empty file. @returns false if it exists. */
  mark(name: string): Promise<boolean> {
    return this.#request(() => this.#bucket.create(name, new Uint8Array(), this.#options.signal));
  }

  /** The files of `Bucket.list` that `parse` recognizes. A failed listing is continued after its last name. */
  async *list<Item>(
    folder: string,
    parse: (name: string) => Item | undefined,
    after?: string,
    wantsMore?: () => boolean,
  ): AsyncGenerator<Item> {
    for (let last = after, attempt = 0; ; attempt++) {
      try {
        for await (const name of this.#bucket.list(folder, last, this.#options.signal, wantsMore)) {
          [last, attempt] = [name, 0];
          this.counts.successes++;
          const item = parse(name);
          if (item !== undefined) yield item;
        }
        this.counts.successes++;
        return;
      } catch (error) {
        await this.#backOff(error, attempt);
      }
    }
  }

  async delete(names: readonly string[]): Promise<void> {
    if (names.length > 0) await this.#request(() => this.#bucket.delete(names, this.#options.signal));
  }

  /** Deletes files, each with its own attempts, and yields the outcome for each. It never throws. */
  async *deleteEach(names: readonly string[]): AsyncGenerator<{ name: string; error?: unknown }> {
    const attempt = (some: readonly string[]) => this.delete(some).catch((error: unknown) => error);
    if (this.#bucket.deletesInBulk) {
      const error = await attempt(names);
      if (!error) {
        yield* names.map((name) => ({ name }));
        return;
      }
    }
    for (let at = 0; at < names.length; at += DELETES_IN_FLIGHT) {
      const some = names.slice(at, at + DELETES_IN_FLIGHT);
      yield* await Promise.all(some.map(async (name) => ({ name, error: await attempt([name]) })));
    }
  }

  /** See `Bucket.now`. */
  storeNow(): Promise<number | undefined> {
    return this.#request(() => this.#bucket.now(this.#options.signal));
  }

  /** See `Bucket.createdAt`. */
  createdAt(name: string): Promise<number | undefined> {
    return this.#request(() => this.#bucket.createdAt(name, this.#options.signal));
  }

  async #request<Result>(send: () => Promise<Result>): Promise<Result> {
    for (let attempt = 0; ; attempt++) {
      try {
        this.#options.signal?.throwIfAborted();
        const result = await send();
        this.counts.successes++;
        return result;
      } catch (error) {
        await this.#backOff(error, attempt);
      }
    }
  }

  /** Waits before the next attempt, or throws the error of the last one. */
  async #backOff(error: unknown, attempt: number): Promise<void> {
    const { attempts, signal } = this.#options;
    if (signal?.aborted) throw error;
    this.counts.failures++;
    if (attempt + 1 >= attempts || error instanceof UnorderedListing) throw error;
    await sleep(this.clock, backoff(RETRY_MS, attempt), signal);
  }
}

/** Reads the items from `first` to `last` in order, with up to `ahead` reads in flight. */
export async function* readAhead<Item>(
  first: number,
  last: number,
  ahead: number,
  read: (number: number) => Promise<Item>,
): AsyncGenerator<Item> {
  const reads: Promise<Item>[] = [];
  for (let next = first; next <= last || reads.length > 0;) {
    for (; next <= last && reads.length < ahead; next++) {
      const reading = read(next);
      // It is awaited in its turn, or not at all if the caller stops early.
      reading.catch(() => {});
      reads.push(reading);
    }
    yield await (reads.shift() as Promise<Item>);
  }
}

/** Collects what a listing yields. */
export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const collected: Item[] = [];
  for await (const item of items) collected.push(item);
  return collected;
}
