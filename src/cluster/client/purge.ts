import { type ErrorData, errorData, fromErrorData } from "../../base/errors/error-data.ts";
import type { RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { FUNCTION } from "../../base/options/option-types.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, delay, performance, setTimeout, wallNow } from "../../timers.ts";
import { aborted, causeOf, late } from "./call-errors.ts";
import { WAIT_NAMES } from "./call-options.ts";
import type { StallCause } from "./stall-cause.ts";

/** The options of `purge`. */
export interface PurgeOptions {
  /** How long the whole purge may take, in milliseconds, or Infinity. Default 600,000. */
  readonly timeoutMs?: number | undefined;
  /** Ends the purge with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called when a step begins, and when it has waited for a second. The `logger` receives the same messages. If it throws or
   * rejects, the purge ends with that error.
   */
  readonly onProgress?: ((progress: PurgeProgress) => void) | undefined;
}

/** What a purge is doing. */
export interface PurgeProgress {
  /** The steps come in this order. "replace", "delete" and "archive" belong to a directory, and "compact" to etcd. */
  readonly step: "begin" | "snapshot" | "replace" | "delete" | "archive" | "compact" | "done";
  /** The same for people, such as "replacing peer 2 of 3". */
  readonly message: string;
  /** What the step is waiting for, if it waits. */
  readonly obstacle?: RaftError;
}

/** The result of `purge` with an archive. Without one, it resolves with undefined. */
export interface PurgeResult {
  /**
   * The time after which the archive's retention removes the data: the owner's `retainMs` from the end of the purge. The
   * files go at the next check, which a running app makes at least hourly. With `retainMs: Infinity` it is the latest valid
   * `Date`, as it is with a read-only owner for which no writing one has recorded its `retainMs`.
   */
  readonly archivedUntil: Date;
}

/**
 * The next step of a purge, with all that it needs. The caller keeps it, so the cluster has no record of a purge, and
 * another owner of the directory can continue one. `segment` is the archive's first one that has only later entries.
 */
export type PurgeState =
  | { readonly step: "begin" | "compact" }
  /** `retainMs` is that of the archive, if there is one. */
  | { readonly step: "done"; readonly retainMs?: number; readonly warning?: string | undefined }
  /** Snapshots must cover the log up to `position`: an index, or on etcd a generation. */
  | { readonly step: "snapshot"; readonly position: number }
  | { readonly step: "replace"; readonly peers: readonly PeerId[]; readonly total: number; readonly segment: number }
  | { readonly step: "delete" | "archive"; readonly segment: number };

/** The state after a step, or why the step must be repeated later. */
export type PurgeAnswer = PurgeState | { readonly obstacle: ErrorData };

/** Takes one step. Steps are idempotent. */
export type PurgeStep = (state: PurgeState, signal: AbortSignal) => Promise<PurgeAnswer>;

/** What a purge needs from the engine or the objects that run it. */
interface PurgeContext {
  readonly inform: (message: string) => void;
  /** The reason for a timeout, if no step has named one. */
  readonly stallCause: () => StallCause;
}

const PURGE = strictOptions<PurgeOptions>("purge: ", { ...WAIT_NAMES, onProgress: FUNCTION });
const TIMEOUT_MS = 600_000;
const POLL_MS = 50;
/** An obstacle is reported when it has lasted this long, and explains a timeout if it was seen this recently. */
const OBSTACLE_MS = 1_000;
/** A purge fails when damaged stores, or a full disk that shows free space, as under a quota, have blocked calls for this long. */
const UNUSABLE_MS = 10_000;
/** The latest time that a `Date` can hold. */
const MAX_TIME = 8.64e15;
const MESSAGES = {
  begin: "beginning",
  snapshot: "taking snapshots",
  delete: "deleting the folders of former peers",
  archive: "uploading a base to the archive",
  compact: "removing the old log from etcd",
  done: "done",
} as const;

/** The answer of a step that has to wait. */
export function blockedBy(obstacle: RaftError): PurgeAnswer {
  return { obstacle: errorData(obstacle, obstacle.code) };
}

/** One call of `purge`, in the caller's thread: its deadline, its progress, and the loop over its steps. */
export class Purge {
  readonly #over = new AbortController();
  readonly #report: (progress: PurgeProgress) => void;
  readonly #stallCause: () => StallCause;
  readonly #fail: (error: unknown) => void;
  #state: PurgeState = { step: "begin" };
  #blocked: { readonly obstacle: RaftError; readonly at: number } | undefined;

  /**
   * Runs a procedure within the limits of the options.
   * @throws RaftError `ERR_INVALID_OPTION`, `ERR_TIMEOUT` or `ERR_ABORTED`; what the procedure or `onProgress` throws.
   */
  static async run<Result>(options: PurgeOptions, context: PurgeContext, procedure: (purge: Purge) => Promise<Result>) {
    PURGE.check(options);
    const { timeoutMs = TIMEOUT_MS, signal, onProgress = () => {} } = options;
    if (signal?.aborted) throw aborted(signal);
    const ended = Promise.withResolvers<Result>();
    const purge = new Purge(context, ended.reject, (progress) => {
      context.inform(`purge: ${progress.message}`);
      Promise.resolve(onProgress(progress)).catch(ended.reject);
    });
    const onAbort = () => ended.reject(aborted(signal as AbortSignal));
    const onTimeout = () => {
      const what = `the purge, which may be repeated, did not get past "${messageOf(purge.#state)}"`;
      ended.reject(late("ERR_TIMEOUT", what, timeoutMs, purge.#obstacle ?? context.stallCause()));
    };
    whenAborted(signal, onAbort);
    const timer = setTimeout(onTimeout, timeoutMs);
    try {
      // A purge may be repeated, so the outcome of a command in flight does not matter. `onProgress` may throw anything.
      procedure(purge).then(ended.resolve, (error) => ended.reject(error && causeOf(error)));
      return await ended.promise;
    } finally {
      clearTimeout(timer);
      forgetAbort(signal, onAbort);
      purge.#over.abort();
    }
  }

  private constructor(
    { stallCause }: PurgeContext,
    fail: (error: unknown) => void,
    report: (progress: PurgeProgress) => void,
  ) {
    this.#stallCause = stallCause;
    this.#fail = fail;
    this.#report = report;
  }

  /** Aborted when the call has settled, as after its timeout. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** Waits until the engine could begin. Unlike a command, this learns what is unavailable. Call it first. */
  async awaitEngine(take: PurgeStep): Promise<void> {
    this.#watchDisks(take).catch(this.#fail);
    await this.#repeat(take);
  }

  /**
   * The procedure's own commands would wait for a full disk or a damaged store until the timeout. The cause of a stall lasts until the peers have
   * restarted, also if space was freed, so the engine decides: it refuses to begin on a full disk.
   * @throws RaftError `ERR_STORAGE_FULL` or `ERR_STORAGE_CORRUPT`
   */
  async #watchDisks(take: PurgeStep): Promise<never> {
    for (let usableAt = performance.now(); ; await delay(POLL_MS, undefined, { signal: this.signal })) {
      const cause = this.#stallCause();
      const isUnusable = cause?.code === "ERR_STORAGE_FULL" || cause?.code === "ERR_STORAGE_CORRUPT";
      const isBlocked = isUnusable && "obstacle" in (await take({ step: "begin" }, this.signal));
      if (!isBlocked) usableAt = performance.now();
      else if (performance.now() - usableAt > UNUSABLE_MS) throw cause;
    }
  }

  /** Takes all steps of an engine. */
  async takeSteps(take: PurgeStep): Promise<PurgeResult | undefined> {
    for (;;) {
      this.signal.throwIfAborted();
      this.#report({ step: this.#state.step, message: messageOf(this.#state) });
      if (this.#state.step === "done") return resultOf(this.#state.retainMs);
      this.#state = await this.#repeat(take);
      this.#blocked = undefined;
    }
  }

  /** Repeats the present step until nothing blocks it. */
  async #repeat(take: PurgeStep): Promise<PurgeState> {
    const [state, began, reported] = [this.#state, performance.now(), new Set<string>()];
    for (; ; await delay(POLL_MS, undefined, { signal: this.signal })) {
      this.signal.throwIfAborted();
      const answer = await take(state, this.signal);
      if ("step" in answer) return answer;
      const obstacle = fromErrorData(answer.obstacle);
      this.#blocked = { obstacle, at: performance.now() };
      if (this.#blocked.at - began < OBSTACLE_MS || reported.has(obstacle.code) || this.signal.aborted) continue;
      reported.add(obstacle.code);
      this.#report({ step: state.step, message: `${messageOf(state)}, but ${obstacle.message}`, obstacle });
    }
  }

  /** An old obstacle has gone, and the step is running. */
  get #obstacle(): RaftError | undefined {
    return this.#blocked && performance.now() - this.#blocked.at < OBSTACLE_MS ? this.#blocked.obstacle : undefined;
  }
}

/**
 * Retention deletes what precedes a base once both the time in its name and the store's time of its listing are `retainMs` old.
 * The name's time is from before the upload, so it would promise too much. The present is after both.
 */
function resultOf(retainMs: number | undefined): PurgeResult | undefined {
  return retainMs === undefined ? undefined : { archivedUntil: new Date(Math.min(wallNow() + retainMs, MAX_TIME)) };
}

function messageOf(state: PurgeState): string {
  if (state.step === "done" && state.warning !== undefined) return `done, but ${state.warning}`;
  if (state.step !== "replace") return MESSAGES[state.step];
  return `replacing peer ${state.total - state.peers.length + 1} of ${state.total}`;
}
