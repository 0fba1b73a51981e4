import type { RaftError } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { PeerId } from "../../raft/message.ts";
import { aborted } from "./call-errors.ts";
import type { Channel } from "./channel.ts";

/** A leader, and the channel to it. */
export interface Leader<Route> {
  readonly peer: PeerId;
  readonly term: number;
  readonly channel: Route;
}

/** Finds the leader from what the peers report, and tracks the callers that wait for one. */
export class Leaders<Route extends Pick<Channel, "peer">> {
  /** The leader that the peer of each channel reports. */
  readonly #views = new Map<Route, { readonly term: number; readonly leader: PeerId | undefined }>();
  readonly #waiters = new Set<PromiseWithResolvers<PeerId>>();
  #current: Leader<Route> | undefined;
  /** The latest term in which a leader was known. */
  #latestTerm = 0;
  #ended: RaftError | undefined;

  /** The leader of the latest known term. Undefined while it is unknown, or its thread is not running. */
  get current(): Leader<Route> | undefined {
    return this.#current;
  }

  /** Whether the peer of a channel knows a leader, or is the leader. */
  hasLeader(channel: Route): boolean {
    return this.#views.get(channel)?.leader !== undefined;
  }

  /** The latest term that the peer of a channel has reported. */
  termOf(channel: Route): number {
    return this.#views.get(channel)?.term ?? 0;
  }

  /** The peer of a channel reports its leader. @returns the leader, if it has changed. */
  onView(channel: Route, term: number, leader: PeerId | undefined): Leader<Route> | undefined {
    this.#views.set(channel, { term, leader });
    return this.#find();
  }

  /** The channel is closed. @returns the leader, if it has changed. */
  onClosed(channel: Route): Leader<Route> | undefined {
    this.#views.delete(channel);
    return this.#find();
  }

  /**
   * Resolves with the leader, as soon as one is known.
   * @param limit starts a timer that fails the wait, and returns the function that cancels it. Default: no limit.
   * @throws RaftError `ERR_ABORTED`, the error of the timer, or the one given to `end`.
   */
  async wait(
    signal: AbortSignal | undefined,
    limit?: (fail: (error: RaftError) => void) => () => void,
  ): Promise<PeerId> {
    if (this.#ended !== undefined) throw this.#ended;
    if (signal?.aborted) throw aborted(signal);
    if (this.#current !== undefined) return this.#current.peer;
    const waiter = Promise.withResolvers<PeerId>();
    const onAbort = () => waiter.reject(aborted(signal as AbortSignal));
    whenAborted(signal, onAbort);
    this.#waiters.add(waiter);
    const cancel = limit?.(waiter.reject);
    try {
      return await waiter.promise;
    } finally {
      cancel?.();
      this.#waiters.delete(waiter);
      forgetAbort(signal, onAbort);
    }
  }

  /** Rejects all callers that wait for a leader, now and later, with this error. */
  end(error: RaftError): void {
    this.#ended = error;
    this.interrupt(error);
  }

  /** Rejects the callers that wait for a leader now. */
  interrupt(error: RaftError): void {
    for (const { reject } of this.#waiters) reject(error);
  }

  #find(): Leader<Route> | undefined {
    let found: Leader<Route> | undefined;
    for (const [channel, { term, leader }] of this.#views) {
      // A leader of an earlier term has not yet learned that it was deposed.
      if (leader !== channel.peer || term < this.#latestTerm) continue;
      found = { peer: channel.peer, term, channel };
      this.#latestTerm = term;
    }
    const before = this.#current;
    this.#current = found;
    if (found === undefined || (before?.channel === found.channel && before.term === found.term)) return undefined;
    for (const { resolve } of this.#waiters) resolve(found.peer);
    return found;
  }
}
