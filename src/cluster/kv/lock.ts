import { RaftError } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { Clock } from "../../base/time/clock.ts";
import { MAX_SLEW } from "../../base/time/slew.ts";

/*
 * A lock is a key with a deadline. Its version is the token, and each renewal and the release are conditional on it.
 *
 * Invariant: the signal is aborted before the key can expire. The log stamps a command no earlier than it was sent, and its
 * time runs at most `MAX_SLEW` faster than the monotonic clock. So the holder counts from the sending, and less that share.
 */

/** A lock is renewed after this share of `ttlMs`, and a renewal that has failed is repeated after the second. */
const RENEW_SHARE = 1 / 3;
const RETRY_SHARE = 1 / 20;

/** A lock that is held. It renews itself until it is released, which `await using` does at the end of its block. */
export interface KvLock extends AsyncDisposable {
  /**
   * A number that is higher than that of every earlier holder of this key. Pass it along with your writes, and let their
   * receiver refuse a lower one than it has seen: a holder that was paused does not know that it has lost the lock.
   */
  readonly token: number;
  /**
   * Aborts before another caller can get the lock, unless this process is paused or the clock is set ahead. Its reason is a
   * RaftError: `ERR_TIMEOUT` if a renewal is late,
   * `ERR_STOPPED` at a stop, and `ERR_ABORTED` at the release, or once a renewal finds that the key was changed.
   */
  readonly signal: AbortSignal;
  /** Deletes the key, unless another holder has it by now. Never rejects: if that fails, the key expires after `ttlMs`. */
  release(): Promise<void>;
}

/** A key that this process has created as a lock. */
export interface Grant {
  readonly key: string;
  readonly token: number;
  readonly ttlMs: number;
  /** When the command that has set the deadline was sent, by `Clock.now`. */
  readonly sentAt: number;
}

/** What a held lock needs from its client. */
export interface HolderHost {
  readonly timers: Pick<Clock, "now" | "after">;
  /** Aborts when the cluster stops in this process. */
  readonly stopped: AbortSignal;
  /** @returns whether the key still had the token. */
  renew(signal: AbortSignal): Promise<boolean>;
  remove(): Promise<unknown>;
}

/** Until when no other caller can get the lock, by `Clock.now`. */
export function validUntil({ sentAt, ttlMs }: Pick<Grant, "sentAt" | "ttlMs">): number {
  return sentAt + ttlMs * (1 - MAX_SLEW);
}

/** Renews a grant, and ends it in time. */
export class HeldLock implements KvLock {
  readonly token: number;
  readonly signal: AbortSignal;
  readonly #host: HolderHost;
  readonly #grant: Grant;
  readonly #ending = new AbortController();
  #cancelExpiry = () => {};
  #cancelRenewal = () => {};
  #released: Promise<void> | undefined;

  constructor(host: HolderHost, grant: Grant) {
    this.#host = host;
    this.#grant = grant;
    this.token = grant.token;
    this.signal = this.#ending.signal;
    whenAborted(host.stopped, this.#onStop);
    this.#holdFrom(grant.sentAt);
  }

  release(): Promise<void> {
    this.#end("ERR_ABORTED", "was released");
    this.#released ??= this.#host.remove().then(ignore, ignore);
    return this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #holdFrom(sentAt: number): void {
    const { timers } = this.#host;
    const { ttlMs } = this.#grant;
    const expire = () =>
      this.#end("ERR_TIMEOUT", `may have expired, since no renewal has succeeded within ${ttlMs} ms`);
    this.#cancelExpiry();
    this.#cancelExpiry = timers.after(validUntil({ sentAt, ttlMs }) - timers.now(), expire);
    this.#cancelRenewal = timers.after(sentAt + RENEW_SHARE * ttlMs - timers.now(), this.#renew);
  }

  readonly #renew = async (): Promise<void> => {
    const { timers } = this.#host;
    const sentAt = timers.now();
    const isHeld = await this.#host.renew(this.signal).catch(ignore);
    if (this.signal.aborted) return;
    if (isHeld === undefined) this.#cancelRenewal = timers.after(RETRY_SHARE * this.#grant.ttlMs, this.#renew);
    else if (isHeld) this.#holdFrom(sentAt);
    else this.#end("ERR_ABORTED", "is lost, since its key has expired, or was changed or deleted");
  };

  readonly #onStop = (): void => this.#end("ERR_STOPPED", "is no longer renewed, since the cluster has stopped");

  #end(code: "ERR_ABORTED" | "ERR_TIMEOUT" | "ERR_STOPPED", what: string): void {
    this.#cancelExpiry();
    this.#cancelRenewal();
    forgetAbort(this.#host.stopped, this.#onStop);
    this.#ending.abort(new RaftError(code, `the lock ${JSON.stringify(this.#grant.key)} ${what}`));
  }
}

function ignore(): undefined {}
