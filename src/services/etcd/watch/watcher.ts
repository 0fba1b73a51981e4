import { errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { checkLength, pagesOf } from "../member/pages.ts";
import type { Fields } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import type { RpcCall } from "../transport/call.ts";
import type { Batch } from "./batch.ts";
import type { Watcher } from "./feed.ts";
import type { Interest } from "./interest.ts";
import type { LongRevision } from "./long-revision.ts";

/** The call that a watcher belongs to. */
export interface WatchCall {
  readonly member: Member;
  readonly call: RpcCall;
  /** Aborts when the call is over. */
  readonly signal: AbortSignal;
  /** The latest revision of a response with events. */
  sentRevision: number;
  /** Like `call.drained()`, with one promise for all watchers. */
  drained(): Promise<void>;
  send(response: Fields<"WatchResponse">, revision?: number): void;
  remove(watch_id: bigint): void;
}

export interface WatcherOptions {
  readonly watch_id: bigint;
  readonly interest: Interest;
  readonly start_revision: number;
  readonly progress_notify: boolean;
  /** The last compaction at its creation. */
  readonly compacted: number;
}

/** Turns the changes that the feed gives it into the responses of one watch id. */
export class CallWatcher implements Watcher {
  readonly interest: Interest;
  next: number;
  readsHistory = false;
  readonly #watch: WatchCall;
  readonly #options: WatcherOptions;
  /** Whether it has sent events since the last round of progress notifications, which only idle watchers receive. */
  #hasSent = false;

  constructor(watch: WatchCall, options: WatcherOptions) {
    this.#watch = watch;
    this.#options = options;
    this.interest = options.interest;
    this.next = options.start_revision;
  }

  get isCongested(): boolean {
    return this.#watch.call.isCongested;
  }

  drained(): Promise<void> {
    return this.#watch.drained();
  }

  send(batch: Batch): void {
    const responses = batch.responsesFor(this.interest, this.next, this.#options.compacted, this.readsHistory);
    for (const { revision, fragment, events } of responses) {
      this.#watch.call.send(Buffer.concat([this.#head(revision, fragment), events]));
    }
  }

  sendLong(long: LongRevision): void {
    const { member, call, signal } = this.#watch;
    const { revision } = long;
    const { extents, hasPrevious } = long.planOf(this.interest);
    if (extents.length === 0) return;
    const watch = { ...this.interest, start_revision: revision, prev_kv: hasPrevious };
    const hold = member.holds.hold(revision - (hasPrevious ? 1 : 0), signal);
    for (const extent of extents) {
      const isLast = extent === extents.at(-1);
      const head = this.#head(revision, !isLast);
      const length = head.length + extent.bytes;
      async function* parts(): AsyncGenerator<Uint8Array> {
        yield head;
        yield* pagesOf(member, "EventsPage", encode("EventsRequest", { watch, ...extent }), hold, signal);
        if (isLast) hold.release();
      }
      try {
        checkLength(length);
        call.send({ length, parts: parts() });
      } catch (error) {
        call.end(errorOf(error));
      }
    }
  }

  cancel(compact_revision: number, current: number): void {
    const { watch_id } = this.#options;
    this.#watch.send({ watch_id, canceled: true, compact_revision }, current);
    this.#watch.remove(watch_id);
  }

  notifyProgress(): void {
    const { feed } = this.#watch.member;
    const { watch_id, progress_notify, start_revision } = this.#options;
    const isUpToDate = feed.isLive(this) && feed.revision >= Math.max(start_revision - 1, this.#watch.sentRevision);
    if (progress_notify && !this.#hasSent && isUpToDate && !this.isCongested)
      this.#watch.send({ watch_id }, feed.revision);
    this.#hasSent = false;
  }

  /** The fields of a response before its events. */
  #head(revision: number, fragment: boolean): Uint8Array {
    this.#hasSent = true;
    this.#watch.sentRevision = Math.max(this.#watch.sentRevision, revision);
    const header = this.#watch.member.header(revision);
    return encode("WatchResponse", { header, watch_id: this.#options.watch_id, fragment });
  }
}
