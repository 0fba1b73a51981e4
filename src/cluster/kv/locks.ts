import { RaftError } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { type OptionNames, strictOptions } from "../../base/options/option-names.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { aborted, late } from "../client/call-errors.ts";
import { WAIT_NAMES, type WaitOptions } from "../client/call-options.ts";
import type { Session } from "../client/session.ts";
import { type Grant, HeldLock, type KvLock, validUntil } from "./lock.ts";
import { checkKey } from "./map/arguments.ts";
import type { SetResult } from "./map/key-value-types.ts";
import type { KvChange, KvWatchOptions } from "./watch.ts";

/** The longest delay of a timer. */
const MAX_MS = 2 ** 31 - 1;
const NO_DEADLINE = Number.POSITIVE_INFINITY;
const VALUE = "locked";
const NAMES = { ...WAIT_NAMES, ttlMs: true } as const;
const LOCK = strictOptions<KvLockOptions>("lock: ", NAMES);
const TRY_LOCK = strictOptions<KvLockOptions>("tryLock: ", NAMES);

/** The options of `KvClient.lock` and `KvClient.tryLock`. */
export interface KvLockOptions {
  /**
   * How long the lock outlives a holder that has died, in milliseconds, from 1 to 2,147,483,647. A holder loses it in an
   * outage of more than about half that time.
   */
  readonly ttlMs: number;
  /** Ends the wait when it is aborted. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal;
  /** How long to wait, in milliseconds. Default: without end for `lock`, and 5,000 for the command of `tryLock`. */
  readonly timeoutMs?: number;
}

/** What the locks need from their `KvClient`. */
export interface LocksHost {
  /** The client's own session. So a release follows its earlier writes, and its reads follow those of the last holder. */
  readonly session: Session;
  /** Creates the session of the renewals, which must not wait behind the client's commands. */
  createSession(): Session;
  watch(options: KvWatchOptions): AsyncIterable<KvChange>;
  delete(key: string, options: { readonly version: number }): Promise<boolean>;
}

/** Acquires the locks of one client. */
export class Locks {
  readonly #host: LocksHost;
  #renewals: Session | undefined;
  /** For each key, the functions that wake its waiters, in order. Only the first waiter contends for it. */
  readonly #queues = new Map<string, Set<() => void>>();

  constructor(host: LocksHost) {
    this.#host = host;
  }

  /** See `KvClient.tryLock`. */
  async tryLock(key: string, options: KvLockOptions): Promise<KvLock | undefined> {
    const { ttlMs, ...wait } = parse(TRY_LOCK, "tryLock", key, options);
    return (await this.#attempt(key, ttlMs, wait)).lock;
  }

  /** See `KvClient.lock`. */
  async lock(key: string, options: KvLockOptions): Promise<KvLock> {
    const { ttlMs, signal, timeoutMs = NO_DEADLINE } = parse(LOCK, "lock", key, options);
    const { session } = this.#host;
    const waiting = new AbortController();
    const onAbort = () => waiting.abort(aborted(signal as AbortSignal));
    const what = `the lock ${JSON.stringify(key)} was not acquired`;
    const onTimeout = () => waiting.abort(late("ERR_TIMEOUT", what, timeoutMs, session.stallCause));
    const cancel = timeoutMs <= MAX_MS ? session.timers.deadline(timeoutMs, onTimeout) : undefined;
    whenAborted(signal, onAbort);
    if (signal?.aborted) onAbort();
    try {
      return await this.#inTurn(key, waiting.signal, () => this.#contend(key, ttlMs, waiting.signal));
    } catch (error) {
      if (!waiting.signal.aborted) throw error;
      // A command that was on its way may still create the key.
      const { code, message, cause } = waiting.signal.reason as RaftError;
      throw new RaftError(code, message, { cause, outcome: (error as RaftError).outcome });
    } finally {
      cancel?.();
      forgetAbort(signal, onAbort);
    }
  }

  /** Runs `contend` after the earlier waiters of this client, or as soon as the signal is aborted. */
  async #inTurn(key: string, signal: AbortSignal, contend: () => Promise<KvLock>): Promise<KvLock> {
    const queue = this.#queues.getOrInsertComputed(key, () => new Set());
    const { promise, resolve } = Promise.withResolvers<void>();
    queue.add(resolve);
    whenAborted(signal, resolve);
    try {
      if (queue.size > 1 && !signal.aborted) await promise;
      return await contend();
    } finally {
      queue.delete(resolve);
      const [first] = queue;
      if (first === undefined) this.#queues.delete(key);
      else first();
    }
  }

  async #contend(key: string, ttlMs: number, signal: AbortSignal): Promise<KvLock> {
    for (;;) {
      signal.throwIfAborted();
      const { lock, index } = await this.#attempt(key, ttlMs, { signal, timeoutMs: NO_DEADLINE });
      if (lock !== undefined) return lock;
      await this.#awaitDeletion(key, index, signal);
    }
  }

  /** Resolves when the key was deleted after this entry, or may have been. */
  async #awaitDeletion(key: string, after: number, signal: AbortSignal): Promise<void> {
    try {
      for await (const { value } of this.#host.watch({ key, after, signal })) if (value === undefined) return;
    } catch (error) {
      const { code } = error as RaftError;
      if (code !== "ERR_COMPACTED" && code !== "ERR_UNKNOWN_POSITION") throw error;
    }
  }

  /** @returns the lock unless another caller has it, and the entry of the attempt. */
  async #attempt(key: string, ttlMs: number, wait: WaitOptions): Promise<{ lock?: KvLock; index: number }> {
    const { session } = this.#host;
    const { timers, stopped } = session;
    const put = { op: "set", key, value: VALUE, version: 0, ttlMs };
    const sentAt = timers.now();
    const { result, index } = await session.propose<SetResult>(put, wait);
    if (!result.ok) return { index };
    const grant = await this.#confirm({ key, token: result.version, ttlMs, sentAt }, wait);
    if (grant === undefined) return { index };
    stopped.throwIfAborted();
    const host = {
      timers,
      stopped,
      renew: (signal: AbortSignal) => this.#renew(grant, { signal, timeoutMs: NO_DEADLINE }),
      remove: () => this.#host.delete(key, { version: grant.token }),
    };
    return { lock: new HeldLock(host, grant), index };
  }

  /**
   * Renews a grant whose command has waited for more than half its time, as it may in an outage.
   * @returns undefined if the key has expired meanwhile.
   */
  async #confirm(grant: Grant, wait: WaitOptions): Promise<Grant | undefined> {
    const { timers } = this.#host.session;
    const { key, ttlMs } = grant;
    const sentAt = timers.now();
    if (sentAt - grant.sentAt <= ttlMs / 2) return grant;
    const isHeld = await this.#renew(grant, wait);
    if (timers.now() < validUntil({ sentAt, ttlMs })) return isHeld ? { ...grant, sentAt } : undefined;
    const message = `the lock ${JSON.stringify(key)} cannot be held, since two commands in a row were too slow for ttlMs: ${ttlMs}. Raise it`;
    throw new RaftError("ERR_TIMEOUT", message);
  }

  async #renew({ key, token, ttlMs }: Grant, wait: WaitOptions): Promise<boolean> {
    this.#renewals ??= this.#host.createSession();
    return (await this.#renewals.propose<boolean>({ op: "expire", key, ttlMs, version: token }, wait)).result;
  }
}

function parse(names: OptionNames, method: string, key: string, options: KvLockOptions): KvLockOptions {
  checkKey(key);
  if (options !== undefined) names.check(options);
  const ttlMs: unknown = options?.ttlMs;
  if (typeof ttlMs === "number" && ttlMs >= 1 && ttlMs <= MAX_MS) return options;
  throw invalidOption(`${method}: ttlMs`, `milliseconds from 1 to ${MAX_MS}, such as 10_000`, ttlMs);
}
