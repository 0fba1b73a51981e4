import { callError, causeOf } from "../../actors/client/call-errors.ts";
import type { Proposed, QueryOptions } from "../../actors/client/call-options.ts";
import type { RaftError } from "../../base/errors.ts";
import { pack } from "../../machine/codec.ts";
import type { Batch } from "../runner/runner.ts";
import {
  ABSENT,
  type Changes,
  COMMIT,
  type Command,
  type Commit,
  FINISH,
  type Lines,
  type Query,
  RELEASE,
  type RowPage,
  SINGLETON,
  STAGE,
  type Version,
} from "../store/protocol.ts";

/** How much longer the last command of a staged commit may take for each MiB, in milliseconds. */
const FINISH_MS_PER_MIB = 1_000;
/** Upper bounds on the encoding overhead of a command and of an event, in bytes. */
const COMMAND_OVERHEAD = 192;
const EVENT_OVERHEAD = 5;

/** What an executor uses of a `Session`. It makes one request at a time. */
export interface Channel {
  propose(command: Command, options: { readonly timeoutMs: number }): Promise<Pick<Proposed, "result">>;
  read(query: Query, options: QueryOptions): Promise<{ readonly answer: unknown; readonly index: number }>;
}

/** The timeouts for a series of requests. */
export interface Timeouts {
  /** The timeout of the next request, in milliseconds. */
  timeoutMs(): number;
  /** Reports that a request was answered. The next one may take `extraMs` longer than usual. */
  progress(extraMs?: number): void;
}

/** The requests of one executor to the object store. Each throws the errors of `Session`. */
export class StoreClient {
  readonly #channel: Channel;
  readonly #partBytes: number;
  #commits = 0;
  /** Unique among all executors, past and present. */
  readonly id: string;
  /** The version of the object that the executor's instance has, without the batch in flight. */
  version: Version = ABSENT;

  /** @param commandBytes the size of the largest command. */
  constructor(channel: Channel, id: string, commandBytes: number) {
    this.#channel = channel;
    this.id = id;
    this.#partBytes = commandBytes - COMMAND_OVERHEAD;
  }

  /** What was committed since `version`, and the log index that the answer reflects. */
  async changes(options: QueryOptions, since = this.version): Promise<Changes & { readonly index: number }> {
    const { answer, index } = await this.#channel.read({ ask: "changes", object: SINGLETON, since }, options);
    return { ...(answer as Changes), index };
  }

  /**
   * Reads all rows, linearizably. If the object is written to during the read, the changes since the first page are
   * appended.
   */
  async readAll(timeouts: Timeouts): Promise<{ rows: Lines[]; mayRepeat: boolean; version: Version }> {
    const rows: Lines[] = [];
    const versions = new Set<Version>();
    for (let from: string | undefined = ""; from !== undefined; ) {
      // Within a session, later pages reflect at least what the first one does.
      const options = {
        consistency: rows.length === 0 ? "linearizable" : "local",
        timeoutMs: timeouts.timeoutMs(),
      } as const;
      const page = (await this.#channel.read({ ask: "rows", object: SINGLETON, from }, options)).answer as RowPage;
      timeouts.progress();
      rows.push(page.rows);
      versions.add(page.version);
      from = page.next;
    }
    const [first = ABSENT] = versions;
    if (versions.size === 1) return { rows, mayRepeat: false, version: first };
    const later = await this.changes({ consistency: "local", timeoutMs: timeouts.timeoutMs() }, first);
    if (later.rows === undefined) return this.readAll(timeouts);
    return { rows: [...rows, later.rows], mayRepeat: true, version: later.version };
  }

  /**
   * Commits a batch, in parts if it is large.
   * @param turnMs how long others are to wait for this executor after a conflict.
   * @returns false after a conflict.
   */
  async commit({ rows, events }: Batch, turnMs: number, timeouts: Timeouts): Promise<boolean> {
    const id = `${this.id}.${(++this.#commits).toString(36)}`;
    const commit: Commit = [COMMIT, this.id, id, turnMs, [[SINGLETON, this.version, rows, events]]];
    const bytes = events.reduce((sum, text) => sum + Buffer.byteLength(text) + EVENT_OVERHEAD, Buffer.byteLength(rows));
    const last = bytes <= this.#partBytes ? commit : await this.#stage(id, pack(commit), timeouts);
    const { result } = await this.#channel.propose(last, { timeoutMs: timeouts.timeoutMs() });
    if (result === true) this.version = id;
    return result === true;
  }

  /** Releases this executor's turn. Once this resolves, no earlier commit of this session can still be applied. */
  async release(isAlone: boolean, timeoutMs: number): Promise<void> {
    await this.#channel.propose([RELEASE, this.id, isAlone], { timeoutMs });
  }

  /** @returns the command that applies the parts. */
  async #stage(id: Version, bytes: Uint8Array, timeouts: Timeouts): Promise<Command> {
    const size = this.#partBytes;
    const parts = Math.ceil(bytes.length / size);
    for (let part = 0; part < parts; part++) {
      const command: Command = [STAGE, this.id, id, part, bytes.subarray(part * size, (part + 1) * size)];
      await this.#channel.propose(command, { timeoutMs: timeouts.timeoutMs() }).catch((error: RaftError) => {
        // Whatever happened to the part, the commit was not applied.
        throw notApplied(error);
      });
      timeouts.progress();
    }
    timeouts.progress((bytes.length / (1 << 20)) * FINISH_MS_PER_MIB);
    return [FINISH, this.id, id, parts];
  }
}

/** The error of a request, for a caller whose own changes are certainly not applied. */
export function notApplied(error: RaftError): RaftError {
  if (error.outcome === "not-applied") return error;
  const cause = causeOf(error);
  return cause.outcome === "not-applied" ? cause : callError(cause.code, cause.message, { cause });
}
