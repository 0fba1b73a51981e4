import type { Session } from "../../../cluster/client/session.ts";
import type { PeerId } from "../../../raft/message.ts";
import { delay } from "../../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdQuery, EtcdResult } from "../machine.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Batch } from "./batch.ts";

/** How long a read waits for new changes before the feed checks whether any watchers remain, in milliseconds. */
const POLL_MS = 30_000;
/** The delay before retrying a peer that could not respond. */
const PAUSE_MS = 20;

/** A peer's response to a request for the changes from a revision on. */
export interface Changes {
  /** Whole revisions. It is empty if the first one is long or was purged. */
  readonly batch: Batch;
  /** Whether the first revision is too large for a batch. */
  readonly isLong: boolean;
  /** The last compaction if the first revision was purged, and otherwise 0. */
  readonly compacted: number;
  /** The peer's revision, and the last log entry that it had applied. */
  readonly current: number;
  readonly index: number;
}

/** Reads the history of one peer: see `store/watch-events.ts`. Its methods return undefined if they should be retried. */
export class ChangeReader {
  readonly #session: Pick<Session, "read">;
  readonly #via: readonly PeerId[];

  constructor(session: Pick<Session, "read">, peer: PeerId) {
    this.#session = session;
    this.#via = [peer];
  }

  /** @param minIndex the log entry that the response must wait for, if any. */
  async changes(request: Fields<"WatchCreateRequest">, minIndex = 0): Promise<Changes | undefined> {
    try {
      const { answer, index } = await this.#read(["Changes", encode("WatchCreateRequest", request), null], minIndex);
      const [current, response] = answer;
      const { header, events, fragment, compact_revision } = decode("ChangesResponse", response);
      const batch = new Batch(events, header?.revision ?? current);
      return { batch, isLong: fragment, compacted: compact_revision, current, index };
    } catch {
      return delay(PAUSE_MS, undefined);
    }
  }

  /** @param request an EventsRequest. */
  async sizes(request: Uint8Array): Promise<Message<"EventSizesResponse"> | "purged" | undefined> {
    try {
      return decode("EventSizesResponse", (await this.#read(["EventSizes", request, null], 0)).answer[1]);
    } catch (error) {
      return errorOf(error).message === refusal("compacted").message ? "purged" : delay(PAUSE_MS, undefined);
    }
  }

  #read(query: EtcdQuery, minIndex: number) {
    const options = { consistency: "local", via: this.#via, minIndex } as const;
    return this.#session.read<EtcdResult>(query, minIndex > 0 ? { ...options, timeoutMs: POLL_MS } : options);
  }
}
