import { invariant } from "../../../base/errors/errors.ts";
import { backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { isTooLarge } from "../../../cluster/client/call-errors.ts";
import { parseBatch, sliceBatch, stampBatch } from "../../../raft/entry.ts";
import { EtcdError } from "../../etcd/errors.ts";
import type { Fields } from "../../etcd/proto/messages.ts";
import { type Etcd, is, isRefusal, RETRY_MS, refusalOf, timeoutOf } from "../connection/etcd.ts";
import { encodeBatch, type Layout } from "../layout.ts";
import type { LogKey } from "./log-position.ts";
import type { KeyValue } from "./stored-log.ts";

/** The most command bytes per put, unless a single message is larger. etcd refuses requests of 1.5 MiB. */
const MAX_PUT_BYTES = 1 << 20;
/** The assumed throughput, in bytes per millisecond. A put's timeout is extended by its transfer time at this rate. */
const BYTES_PER_MS = 1_000;

/** Commands that arrived in one message, packed. */
export interface Commands {
  readonly packed: Uint8Array;
  readonly firstId: number;
  readonly count: number;
}

/** A batch that is being appended to the log. */
interface Put<Given> {
  readonly key: string;
  readonly commands: readonly Given[];
  /** Whether a version mark precedes them. */
  readonly hasMark: boolean;
}

export interface LogWriterOptions<Given> {
  readonly etcd: Etcd;
  readonly layout: Layout;
  readonly clock: Clock;
  /** The name of this host, unique to this thread. */
  readonly host: string;
  /** Whether a batch may be stamped now. If not, the commands wait for {@link LogWriter.resume}. */
  readonly mayStamp: () => boolean;
  /** The time for the next batch. */
  readonly stamp: () => number;
  /** The version mark that must precede these commands, packed; undefined if they need none. */
  readonly markFor: (commands: readonly Given[]) => Uint8Array | undefined;
  /** A batch was put into the log. `previous` is what the key `head` was before; undefined for the first batch. */
  readonly onPut: (batch: KeyValue, previous: KeyValue | undefined) => void;
  /** The log has a put that this host needs to see: a new guard, or its batch from an attempt without a response. */
  readonly onFound: (key: LogKey, revision: number) => void;
  /** etcd has reached its quota. */
  readonly onNoSpace: () => void;
  /** etcd refuses to write these commands, and they will never be in the log. */
  readonly onRefused: (commands: readonly Given[], error: EtcdError) => void;
}

/**
 * Appends this host's commands to the log, each exactly once.
 *
 * Only one put is in flight at a time, since two could be reordered. Its transaction requires that the guard still has
 * the key's generation, and that the key is absent. This makes it idempotent, so it is retried until a response
 * arrives. A late duplicate has no effect even if the log was deleted meanwhile, because the guard changes first.
 *
 * The reader leaves no gaps. So a batch that was not seen before a new guard will never be in the log, and its
 * commands are resent.
 */
export class LogWriter<Given extends Commands> {
  readonly #options: LogWriterOptions<Given>;
  #generation: number | undefined;
  #waiting: Given[] = [];
  /** The batches that this host has not seen in the log, by their keys. */
  readonly #unseen = new Map<string, Put<Given>>();
  #inFlight: Put<Given> | undefined;
  #number = 0;
  /** Less than {@link MAX_PUT_BYTES} if etcd has a lower limit. */
  #maxPutBytes = MAX_PUT_BYTES;
  #isHeld = false;
  #isOver = false;

  constructor(options: LogWriterOptions<Given>) {
    this.#options = options;
  }

  add(commands: Given): void {
    this.#waiting.push(commands);
    this.#next();
  }

  /** Backpressure: no new put starts while this is on. */
  hold(isOn: boolean): void {
    this.#isHeld = isOn;
    this.#next();
  }

  /** Writes the commands that waited for `mayStamp`. */
  resume(): void {
    this.#next();
  }

  /** A batch was seen in the log. @returns its commands if this host wrote it, with undefined for a mark. */
  seen(key: string): readonly (Given | undefined)[] | undefined {
    const put = this.#unseen.get(key);
    if (put === undefined) return undefined;
    this.#unseen.delete(key);
    this.#end(put);
    return put.hasMark ? [undefined, ...put.commands] : put.commands;
  }

  /**
   * A guard was seen in the log.
   * @param generation undefined if this host may not write any more.
   */
  guarded(generation: number | undefined): void {
    this.#generation = generation;
    const lost = [...this.#unseen.values()].flatMap(({ commands }) => commands);
    this.#unseen.clear();
    this.#inFlight = undefined;
    this.#waiting = [...lost, ...this.#waiting];
    this.#next();
  }

  /** Removes and returns the commands that are not in flight. */
  takeWaiting(): readonly Given[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    return waiting;
  }

  /** Stops all attempts. */
  end(): void {
    this.#isOver = true;
  }

  #end(put: Put<Given>): void {
    if (this.#inFlight !== put) return;
    this.#inFlight = undefined;
    this.#next();
  }

  #next(): void {
    const generation = this.#generation;
    const isWanted = this.#waiting.length > 0 && !this.#isHeld;
    if (this.#isOver || this.#inFlight !== undefined || generation === undefined || !isWanted) return;
    if (!this.#options.mayStamp()) return;
    let bytes = 0;
    const end = this.#waiting.findIndex(({ packed }, at) => {
      bytes += packed.length;
      return at > 0 && bytes > this.#maxPutBytes;
    });
    const commands = this.#waiting.splice(0, end < 0 ? this.#waiting.length : end);
    const { layout, host, stamp, markFor } = this.#options;
    const mark = markFor(commands);
    const parts = commands.map(({ packed }) => packed);
    const value = encodeBatch(stamp(), mark === undefined ? parts : [mark, ...parts]);
    const put = {
      key: layout.batch(generation, host, ++this.#number, value.length),
      commands,
      hasMark: mark !== undefined,
    };
    this.#inFlight = put;
    this.#unseen.set(put.key, put);
    void this.#write(put, generation, value);
  }

  async #write(put: Put<Given>, generation: number, value: Uint8Array): Promise<void> {
    const { etcd, layout, clock, onPut, onFound, onNoSpace } = this.#options;
    const request: Fields<"TxnRequest"> = {
      compare: [
        { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: generation },
        { target: "CREATE", result: "EQUAL", key: put.key, create_revision: 0 },
      ],
      success: [
        { request_range: { key: layout.head } },
        { request_put: { key: put.key, value } },
        { request_put: { key: layout.head, value: Buffer.from(put.key, "latin1") } },
      ],
      failure: [
        { request_range: { key: put.key, keys_only: true } },
        { request_range: { key: layout.guard, keys_only: true } },
      ],
    };
    const isOver = () => this.#isOver || this.#inFlight !== put;
    /** Whether an earlier attempt may still be applied, in which case a refusal is not conclusive. */
    let isIndeterminate = false;
    for (let attempt = 0; !isOver(); attempt++) {
      const timeoutMs = timeoutOf(attempt) + Math.floor(value.length / BYTES_PER_MS);
      try {
        const { succeeded, header, responses } = await etcd.call("Txn", request, timeoutMs);
        const found = responses[0]?.response_range?.kvs[0];
        if (succeeded) onPut({ key: put.key, value, mod_revision: header?.revision ?? 0, version: 1 }, found);
        else if (found !== undefined) onFound("head", found.mod_revision);
        // The guard has changed. `guarded` sends the commands again when this host sees it.
        else return onFound("guard", responses[1]?.response_range?.kvs[0]?.mod_revision ?? 0);
        this.#end(put);
        return;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (is(error, "noSpace")) onNoSpace();
        isIndeterminate ||= !isRefusal(error);
        // If the batch is in the log despite the error, the watch delivers it.
        const isLost = !isIndeterminate && (!is(error, "noSpace") || (await this.#isAbsent(put, generation)));
        if (isOver()) return;
        if (isLost) {
          invariant(this.#unseen.has(put.key), () => `${put.key} is refused, although it was applied or sent again`);
          this.#unseen.delete(put.key);
          this.#refused(put.commands, error);
          this.#end(put);
          return;
        }
        etcd.nextMember();
      }
      await sleep(clock, backoff(RETRY_MS, attempt));
    }
  }

  /** A put that is too large is retried in halves, so that only a command that is too large by itself is refused. */
  #refused(commands: readonly Given[], error: EtcdError): void {
    const parts = isTooLarge(refusalOf(error)) ? commands.flatMap(halve) : [];
    if (parts.length <= 1) {
      this.#options.onRefused(commands, error);
      return;
    }
    const bytes = commands.reduce((sum, { packed }) => sum + packed.length, 0);
    this.#maxPutBytes = Math.min(this.#maxPutBytes, bytes / 2);
    this.#waiting = [...parts, ...this.#waiting];
  }

  /**
   * Whether a batch is certainly not in the log. Uses plain reads, since a full etcd 3.4 refuses even read-only
   * transactions.
   */
  async #isAbsent({ key }: Put<Given>, generation: number): Promise<boolean> {
    const { etcd, layout } = this.#options;
    try {
      const { count } = await etcd.call("Range", { key, count_only: true });
      // A batch is deleted only after a new guard.
      const { kvs } = await etcd.call("Range", { key: layout.guard, keys_only: true });
      return count === 0 && kvs[0]?.mod_revision === generation;
    } catch {
      return false;
    }
  }
}

/** Splits a message in two, unless it has only one command. */
function halve<Given extends Commands>(commands: Given): Given[] {
  if (commands.count <= 1) return [commands];
  const batch = parseBatch(commands.packed);
  const part = (from: number, count: number): Given => {
    const { bytes } = sliceBatch(batch, batch.firstIndex + from, batch.firstIndex + from + count - 1);
    const packed = stampBatch(bytes, { firstIndex: 0, term: 0, time: 0 }).bytes;
    return { ...commands, packed, firstId: commands.firstId + from, count };
  };
  const half = Math.floor(commands.count / 2);
  return [part(0, half), part(half, commands.count - half)];
}
