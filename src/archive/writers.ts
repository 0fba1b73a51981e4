import { randomUUID } from "node:crypto";
import { readFile, rename } from "node:fs/promises";
import { join } from "node:path";
import { RaftError } from "../base/errors.ts";
import { withTimeout } from "../base/with-timeout.ts";
import { checkedText, isIntact } from "../directory/checked-json.ts";
import { flushFolder, writeDurably } from "./async-files.ts";
import type { LogSegment } from "./format.ts";

/*
 * Two copies of a directory have the same cluster id, and can reach the same terms and indexes. So each run that writes to
 * an archive draws an id, and records it in the directory before its first segment. A copy that was made earlier lacks that
 * id. A copy that was made during the run has it, but its log ends earlier. So the next start records where the log ends,
 * before it grows, and disowns the segments that reach further.
 */

/** No peer can have this name. It is not hidden, so that it is copied along with the stores. */
const WRITERS_FILE = "archive@writers";
/** Only the last writer of each archive matters. The others are kept in case a disk with an earlier archive returns. */
const MAX_WRITERS = 100;
const DISK_MS = 5_000;

interface Writer {
  readonly id: string;
  readonly url: string;
  /** The end of the log after that run. Absent until the next start. */
  readonly lastIndex?: number | undefined;
}

/** Where the list of writers is kept. */
export interface WriterStorage {
  /** The copies that can be read. */
  load(): Promise<readonly string[]>;
  /** Replaces the copies durably. @throws RaftError unless one was written. */
  save(text: string): Promise<void>;
}

/** The runs of a directory that have written to archives. */
export class Writers {
  readonly cluster: string;
  /** The id of this run. */
  readonly id: string = randomUUID();
  readonly #storage: WriterStorage;
  #writers: readonly Writer[];
  #saving: Promise<unknown> = Promise.resolve();

  /**
   * Call it before the cluster starts.
   * @param logEnd the last index of the directory's most up-to-date log; undefined if that is unknown.
   */
  static async open(
    cluster: string,
    storage: WriterStorage,
    logEnd: () => Promise<number | undefined>,
  ): Promise<Writers> {
    const known = (await storage.load()).flatMap((text) => writersIn(text, cluster));
    const end = known.length === 0 ? undefined : await logEnd();
    const byId = new Map<string, Writer>();
    for (const writer of known) {
      const ends = [writer.lastIndex, byId.get(writer.id)?.lastIndex, end].filter((one) => one !== undefined);
      byId.set(writer.id, { ...writer, lastIndex: ends.length === 0 ? undefined : Math.min(...ends) });
    }
    return new Writers(cluster, storage, [...byId.values()]);
  }

  private constructor(cluster: string, storage: WriterStorage, writers: readonly Writer[]) {
    this.cluster = cluster;
    this.#storage = storage;
    this.#writers = writers;
  }

  /** Whether this directory has written a segment, and has all of its entries. A takeover writes under the cluster's id. */
  owns({ cluster, writer, lastIndex }: LogSegment): boolean {
    const reaches = (one: Writer) => one.id === writer && lastIndex <= (one.lastIndex ?? lastIndex);
    return cluster === this.cluster && (writer === cluster || this.#writers.some(reaches));
  }

  /** Whether an earlier run has written to this archive. */
  hasWritten(url: string): boolean {
    return this.#writers.some((writer) => writer.url === url && writer.id !== this.id);
  }

  /**
   * Records this run. Call it before each segment.
   * @param last the run that has written the archive's last segment. It is kept, however many runs fail to write another.
   * @throws as `WriterStorage.save` does.
   */
  async enrol(url: string, last: string | undefined): Promise<void> {
    if (this.#writers.some(({ id }) => id === this.id)) return;
    const before = this.#writers;
    const kept = before.filter(({ id }, at) => id === last || at > before.length - MAX_WRITERS);
    this.#writers = [...kept, { id: this.id, url }];
    await this.save().catch((error: unknown) => {
      this.#writers = before;
      throw error;
    });
  }

  /** Writes the list, unless it is empty. @throws as `WriterStorage.save` does. */
  save(): Promise<void> {
    const write = async () => {
      if (this.#writers.length > 0)
        await this.#storage.save(checkedText({ cluster: this.cluster, writers: this.#writers }));
    };
    const saved = this.#saving.then(write, write);
    this.#saving = saved;
    return saved;
  }
}

function writersIn(text: string, cluster: string): readonly Writer[] {
  try {
    const content = JSON.parse(text);
    return isIntact(content) && content.cluster === cluster ? content.writers : [];
  } catch {
    return [];
  }
}

/** Keeps a copy in each directory that is present. One that fails or hangs is left out. */
export function writerFiles(present: () => Promise<readonly string[]>): WriterStorage {
  async function inEach<Result>(work: (directory: string) => Promise<Result>) {
    const [results, errors]: [Result[], Error[]] = [[], []];
    const attempt = (directory: string) =>
      work(directory).then(
        (result) => void results.push(result),
        (error) => void errors.push(error),
      );
    await Promise.all((await present()).map((directory) => withTimeout(attempt(directory), DISK_MS)));
    return { results, cause: errors[0] };
  }
  return {
    load: async () => (await inEach((directory) => readFile(join(directory, WRITERS_FILE), "utf8"))).results,
    async save(text) {
      const { results, cause } = await inEach((directory) => replace(directory, text));
      if (results.length > 0) return;
      const message = `the file ${WRITERS_FILE} cannot be written: ${cause?.message ?? "no disk answers"}`;
      throw new RaftError("ERR_STORAGE_FAILED", message, { cause });
    },
  };
}

/** Replaces the file in a directory atomically, unless it has this text. */
async function replace(directory: string, text: string): Promise<void> {
  const [file, temporary] = [join(directory, WRITERS_FILE), join(directory, `.${WRITERS_FILE}.new`)];
  if ((await readFile(file, "utf8").catch(() => undefined)) === text) return;
  await writeDurably(temporary, text, "w");
  await rename(temporary, file);
  await flushFolder(directory).catch(() => {});
}
