import { randomInt } from "node:crypto";
import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { encodeBehind } from "../../machine/codec.ts";
import { MAX_RESULTS, packOpenSession, SESSION_HEADER_BYTES, writeSessionHeader } from "../../machine/sessions.ts";
import { type ByteRange, rangeBytes, wholeOf } from "../../raft/entry.ts";
import { clearTimeout, performance, queueMicrotask, setImmediate, setTimeout, wallNow } from "../../timers.ts";
import { whenAborted } from "../shared/abort.ts";
import { aborted, causeOf, expired, late, overdue, verdict } from "./call-errors.ts";
import { invalidTimeout, type Proposed, type QueryOptions, type WaitOptions } from "./call-options.ts";
import { nextCheck } from "./deadlines.ts";
import { Numbered } from "./numbered.ts";
import type { Restarts } from "./restarts.ts";
import {
  Attempt,
  type AttemptListener,
  BACKOFF_MS,
  Command,
  fail,
  firstUnsent,
  type Opened,
  settle,
  showsBroken,
} from "./session-command.ts";
import type { SessionHost, SessionOptions } from "./session-options.ts";
import { queryInSession } from "./session-query.ts";
import type { Trouble } from "./troubles.ts";
import { type CallOptions, type CallResult, PLAIN, PlainCall, type Route, rejectSoon } from "./waiting-call.ts";

const HOUR_MS = 3_600_000;
/** The wait for an answer doubles with each attempt, up to this many times the first wait. */
const MAX_BACKOFF = 8;
/** The same for the command that opens the session. It is longer, since the answer to an abandoned attempt is lost. */
const MAX_BACKOFF_TO_OPEN = 64;
/** The most bytes of commands without an answer, but at least one command. All of them are sent again to each new leader. */
const WINDOW_BYTES = 8 << 20;
const NO_OPTIONS = {};
const NO_COMMAND: ByteRange = wholeOf(new Uint8Array());

/**
 * Like `Session.propose`, with two functions in the place of a promise: a caller that makes something else of the result needs no second
 * promise for that. It throws if the command is invalid.
 * @param others how many calls of the app the session's earlier commands carry. Each of them counts for `maxPendingBytes`.
 */
export let proposeFor: (
  session: Session,
  command: unknown,
  options: Omit<WaitOptions, "client">,
  others: number,
  resolve: (result: Proposed) => void,
  reject: (error: RaftError) => void,
) => void;

/**
 * A client session (dissertation 6.3). Each command that is proposed in it is carried out exactly once, and in the order in which
 * the commands were proposed. The session sends a command again, through changes of leadership, crashes and lost messages, until it
 * is answered or its deadline passes.
 *
 * Its queries, local ones included, reflect everything that its earlier commands and queries have shown.
 *
 * On a host it continues after etcd was restored from a backup, with the older state. A command that was in doubt then may fail
 * with `ERR_SESSION_EXPIRED` and the outcome `unknown`.
 *
 * A session ends with its process. No other process can continue it: if that one used a sequence number for another command, it
 * would get the result of the first command.
 */
export class Session {
  static {
    proposeFor = (session, command, options, others, resolve, reject) =>
      session.#take(command, options, others, resolve, reject);
  }

  readonly #host: SessionHost;
  readonly #route: Route;
  /** The options of a command for which the app gives none. */
  readonly #plainOptions: CallOptions;
  readonly #expireMs: number;
  /** Commands without a sequence number: the session is being opened, or its window is full. */
  readonly #waiting = new Numbered<Command>();
  /** No command that is not under way has an earlier deadline. */
  #earliestDeadline = Number.POSITIVE_INFINITY;
  /** The bytes of all commands that are not under way. */
  #heldBytes = 0;
  /** The bytes of the commands in the window. */
  #windowBytes = 0;
  #opened: Opened | undefined;
  #isOpening = false;
  #openRetryMs = 0;
  /** When the session was last used, by the wall clock. The session expires by the leader's time stamps, which are of it, too. */
  #lastUsed = 0;
  #seen = 0;
  /** `Restarts.count` of the answer that `#seen` is of. */
  #seenAt: number | undefined;
  #isScheduled = false;
  #isTurnAwaited = false;
  #attempts = 0;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Number.POSITIVE_INFINITY;

  /** @internal Use `supervisor.session()`. */
  constructor(host: SessionHost, { client, via, expireMs = HOUR_MS }: SessionOptions) {
    if (typeof expireMs !== "number" || !(expireMs >= 1)) {
      const message = `expireMs: expected a number of milliseconds, 1 or more, got ${inspect(expireMs)}`;
      throw new RaftError("ERR_INVALID_OPTION", message);
    }
    this.#host = host;
    this.#route = { to: undefined, via: via && new Set(via), client };
    this.#plainOptions = { ...PLAIN, inSession: true, route: this.#route, timeoutMs: host.defaultTimeoutMs };
    this.#expireMs = expireMs;
  }

  /** The latest log entry that this session's results and answers reflect. It goes back only after etcd was restored. */
  get lastSeen(): number {
    return this.#seen;
  }

  /** @internal See `SessionHost.restarts`. */
  get restarts(): Restarts | undefined {
    return this.#host.restarts;
  }

  /** @internal Why commands get no answer at present. */
  get trouble(): Trouble {
    return this.#host.trouble?.();
  }

  /**
   * Has a command carried out exactly once. You need not wait for one command before you propose the next: they are carried out in
   * order. A command that cannot be delivered holds back the later ones.
   * @throws RaftError `ERR_UNKNOWN_OUTCOME` when the deadline passes or the signal is aborted while an attempt may still succeed;
   * `ERR_SESSION_EXPIRED`, with an `outcome`, when the session had expired; `ERR_OVERLOADED` at once, and then it was not applied.
   */
  propose<Result = unknown>(
    command: unknown,
    options: Omit<WaitOptions, "client"> = NO_OPTIONS,
  ): Promise<Proposed<Result>> {
    // Not an async function: that would add two promises to every command.
    return new Promise<Proposed<Result>>((resolve, reject) =>
      this.#take(command, options, 0, resolve as (result: Proposed) => void, reject),
    );
  }

  /** Asks the state machine. The answer reflects at least what this session has seen before. */
  async query<Answer = unknown>(query: unknown, options: Omit<QueryOptions, "client"> = {}): Promise<Answer> {
    return (await this.read<Answer>(query, options)).answer;
  }

  /** Like {@link query}, and also returns the latest entry that the answer reflects. */
  async read<Answer = unknown>(
    query: unknown,
    options: Omit<QueryOptions, "client"> = {},
  ): Promise<{ readonly answer: Answer; readonly index: number }> {
    const { client, via } = this.#route;
    const asker = { client, via: via && [...via], seen: this.#seen };
    const { result, index } = await queryInSession(this.#host, query, options, asker);
    this.#see(index);
    return { answer: result as Answer, index };
  }

  /** Notes the index of an answer. The first one of a restarted replica replaces those before. */
  #see(index: number): void {
    const restarts = this.#host.restarts?.count;
    this.#seen = restarts === this.#seenAt ? Math.max(this.#seen, index) : index;
    this.#seenAt = restarts;
  }

  /** Takes a command of the app, and refuses it if it is invalid or there is no room. What this throws rejects the promise. */
  #take(
    given: unknown,
    { signal, timeoutMs }: Omit<WaitOptions, "client">,
    others: number,
    resolve: Command["resolve"],
    reject: Command["reject"],
  ): void {
    const data = encodeBehind(SESSION_HEADER_BYTES, given, "command", this.#host.maxCommandBytes);
    const invalid = timeoutMs === undefined ? undefined : invalidTimeout(timeoutMs);
    if (invalid !== undefined) throw invalid;
    if (signal?.aborted) throw aborted(signal);
    const overloaded = this.#host.proposer.overloaded(this.#heldBytes + rangeBytes(data), others + this.#waiting.size);
    if (overloaded !== undefined) {
      rejectSoon({ reject }, overloaded);
      return;
    }
    const plain = this.#plainOptions;
    const isPlain = timeoutMs === undefined && signal === undefined;
    const options = isPlain ? plain : { ...plain, signal, timeoutMs: timeoutMs ?? plain.timeoutMs };
    const command = new Command(data, options, this.#host.retryMs, resolve, reject);
    if (signal !== undefined) this.#heed(command, signal);
    this.#earliestDeadline = Math.min(this.#earliestDeadline, command.deadline);
    this.#heldBytes += rangeBytes(data);
    const opened = this.#waiting.size === 0 ? this.#usable() : undefined;
    if (opened !== undefined && this.#hasCapacity(opened)) this.#number(opened, command);
    else command.place = this.#waiting.add(command);
    this.#schedule();
  }

  /** Gives the command up when the signal is aborted. An attempt that is under way hears the signal itself. */
  #heed(command: Command, signal: AbortSignal): void {
    command.onAbort = () => !command.isInFlight && this.#giveUp(command, aborted(signal));
    whenAborted(signal, command.onAbort);
  }

  /** Runs `#pump` once for all calls of this turn. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(this.#pumpAsScheduled);
  }

  readonly #pumpAsScheduled = (): void => {
    this.#isScheduled = false;
    this.#pump();
  };

  /** Runs `#pump` in the next turn of the event loop, when all answers of this one were handled. */
  #scheduleNextTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    setImmediate(() => {
      this.#isTurnAwaited = false;
      this.#schedule();
    });
  }

  /** Sends the commands that may be sent, in order: first those to be sent again, then new ones. */
  #pump(): void {
    const now = performance.now();
    if (now >= this.#earliestDeadline) this.#dropOverdue(now);
    if (this.#opened?.isBroken) this.#leave(this.#opened, now);
    const opened = this.#usable();
    if (opened === undefined) {
      if (this.#waiting.size > 0) this.#open();
    } else {
      this.#takeForLost(opened, now);
      while (this.#waiting.size > 0 && this.#hasCapacity(opened)) {
        const next = this.#waiting.takeFirst();
        if (next === undefined) break;
        if (next.deadline > now) this.#number(opened, next);
        else this.#timeOut(next);
      }
      if (this.#isWanted(opened)) this.#sendWindow(opened, now);
    }
    this.#arm(now);
  }

  #hasCapacity({ window }: Opened): boolean {
    return window.length < MAX_RESULTS && this.#windowBytes < WINDOW_BYTES;
  }

  /** Gives a command the next sequence number. */
  #number(opened: Opened, command: Command): void {
    this.#windowBytes += rangeBytes(command.data);
    command.sequence = opened.nextSequence++;
    opened.window.push(command);
  }

  /** Sends the commands that are not under way, up to one that may not be sent yet: without it, the later ones would be refused. */
  #sendWindow(opened: Opened, now: number): void {
    let next = firstUnsent(opened);
    if (next !== undefined) this.#lastUsed = wallNow();
    for (let latest: Attempt | undefined; next !== undefined && next.retryAt <= now; next = firstUnsent(opened)) {
      latest = this.#send(opened, next, now, latest);
    }
  }

  /**
   * Whether a caller waits for a command of the window, or for room in it. Then the commands that were given up are sent again, too,
   * as empty ones: the cluster refuses a sequence with a gap.
   */
  #isWanted({ window, isBroken }: Opened): boolean {
    return !isBroken && (this.#waiting.size > 0 || window.some(isOpen));
  }

  /** The open session; undefined if there is none, or if it was idle for so long that the cluster may have dropped it. */
  #usable(): Opened | undefined {
    const isIdle = this.#opened?.window.some(isOpen) === false;
    if (isIdle && wallNow() - this.#lastUsed > this.#expireMs / 2) this.#opened = undefined;
    return this.#opened;
  }

  /** Opens a session in the cluster. If an attempt succeeds unnoticed, its session is never used, and expires. */
  #open(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    const owner = randomInt(2 ** 48 - 1);
    this.#openRetryMs = Math.min(
      this.#host.retryMs * MAX_BACKOFF_TO_OPEN,
      Math.max(this.#host.retryMs, this.#openRetryMs * 2),
    );
    const opened = ({ result, index }: CallResult) => {
      this.#isOpening = false;
      this.#openRetryMs = 0;
      this.#see(index);
      const id = Number(result);
      const lostAt = Number.POSITIVE_INFINITY;
      const restarts = this.#host.restarts?.count;
      this.#opened = {
        id,
        owner,
        nextSequence: 1,
        window: new Fifo(),
        sentBefore: 1,
        lostAt,
        restarts,
        isBroken: false,
      };
      // Counted from now: if opening took long, the session would otherwise count as idle and be opened again for ever.
      this.#lastUsed = wallNow();
      this.#pump();
    };
    const failed = (error: RaftError) => {
      this.#isOpening = false;
      if (error.code === "ERR_STOPPED") for (const command of this.#takeWaiting()) fail(command, error);
      else setTimeout(() => this.#pump(), BACKOFF_MS[0]);
    };
    const options = { ...this.#plainOptions, timeoutMs: this.#openRetryMs };
    const data = wholeOf(packOpenSession(owner, this.#expireMs));
    this.#host.proposer.begin(new PlainCall(data, options, opened, failed));
  }

  /** @param latest the attempt of the command that was sent just before, which this one may join. @returns its attempt. */
  #send(opened: Opened, command: Command, now: number, latest: Attempt | undefined): Attempt {
    const { id: session, owner, window } = opened;
    const { sequence, isSettled, retryMs } = command;
    const acknowledged = window.first?.sequence ?? sequence;
    const { bytes, start, end } = command.data === NO_COMMAND ? emptyCommand() : command.data;
    // An earlier attempt may still be read from the same buffer. It then reads this header, which is as good.
    writeSessionHeader(bytes, start, { session, sequence, acknowledged, owner });
    const data = { bytes, start: start - SESSION_HEADER_BYTES, end };
    // Each attempt may be answered until the deadline: if it had to be in time, a slow cluster would never finish one.
    const options = isSettled ? { ...this.#plainOptions, timeoutMs: retryMs * MAX_BACKOFF } : command.options;
    const startedAt = isSettled ? now : command.startedAt;
    command.attempt = ++this.#attempts;
    command.wasFirst = sequence === acknowledged;
    command.retryAt = now + retryMs;
    opened.lostAt = Math.min(opened.lostAt, command.retryAt);
    this.#setInFlight(command, true);
    const { proposer } = this.#host;
    if (latest?.options === options && proposer.join(latest, data, startedAt)) {
      latest.commands.push(command);
      return latest;
    }
    const attempt = new Attempt(data, options, startedAt, opened, command, this.#attemptListener);
    proposer.begin(attempt);
    return attempt;
  }

  /** Treats the commands whose answer is overdue as lost, so that they are sent again. */
  #takeForLost(opened: Opened, now: number): void {
    if (now < opened.lostAt) return;
    opened.lostAt = Number.POSITIVE_INFINITY;
    for (const command of opened.window) {
      if (!command.isInFlight) continue;
      if (command.retryAt > now) {
        opened.lostAt = Math.min(opened.lostAt, command.retryAt);
        continue;
      }
      this.#callBack(opened, command);
      command.retryMs = Math.min(this.#host.retryMs * MAX_BACKOFF, command.retryMs * 2);
    }
  }

  /** Stops waiting for the attempt that is under way. Its outcome is unknown. */
  #callBack(opened: Opened, command: Command): void {
    this.#setInFlight(command, false);
    opened.sentBefore = Math.min(opened.sentBefore, command.sequence);
    command.isIndeterminate = true;
    if (!command.isSettled) this.#earliestDeadline = Math.min(this.#earliestDeadline, command.deadline);
  }

  #setInFlight(command: Command, isInFlight: boolean): void {
    if (command.isInFlight === isInFlight) return;
    command.isInFlight = isInFlight;
    this.#heldBytes += isInFlight ? -rangeBytes(command.data) : rangeBytes(command.data);
  }

  /** Frees the data of a command that is not under way. If it must be sent again, it goes as an empty command. */
  #dropData(command: Command): void {
    const bytes = rangeBytes(command.data);
    this.#heldBytes -= bytes;
    if (command.sequence > 0) this.#windowBytes -= bytes;
    command.data = NO_COMMAND;
  }

  readonly #attemptListener: AttemptListener = {
    answered: (opened, command, result) => {
      this.#see(result.index);
      if (command.isAnswered) return;
      if (!command.isSettled) settle(command, result);
      this.#close(opened, command);
    },
    failed: (opened, command, attempt, error) => this.#failed(opened, command, attempt, error),
  };

  /** The cluster has refused the command for good. */
  #refused(opened: Opened, command: Command, error: RaftError): void {
    if (command.isAnswered) return;
    if (!command.isSettled) fail(command, error);
    this.#close(opened, command);
  }

  /** The cluster has answered the command. */
  #close({ window }: Opened, command: Command): void {
    this.#setInFlight(command, false);
    this.#dropData(command);
    command.isAnswered = true;
    while (window.first?.isAnswered) window.shift();
    if (this.#waiting.size > 0) this.#schedule();
  }

  #failed(opened: Opened, command: Command, attempt: number, error: RaftError): void {
    command.isIndeterminate ||= error.outcome === "unknown";
    if (command.isAnswered || attempt !== command.attempt) return;
    this.#setInFlight(command, false);
    opened.sentBefore = Math.min(opened.sentBefore, command.sequence);
    if (this.#opened === opened && opened.restarts !== this.#host.restarts?.count && showsBroken(error, command)) {
      opened.isBroken = true;
      this.#scheduleNextTurn();
      return;
    }
    switch (error.code) {
      case "ERR_MACHINE_THREW":
      case "ERR_SESSION_CONFLICT":
      case "ERR_INVALID_COMMAND":
        this.#refused(opened, command, error);
        return;
      case "ERR_SESSION_EXPIRED":
        this.#expired(opened, command, error);
        return;
      case "ERR_STOPPED":
        this.#refused(opened, command, verdict(command.isIndeterminate, error));
        return;
      default:
    }
    const isOverdue = performance.now() >= command.deadline;
    if (!command.isSettled && (isOverdue || command.options.signal?.aborted)) {
      fail(
        command,
        verdict(command.isIndeterminate, isOverdue ? overdue(command.options.timeoutMs, error) : causeOf(error)),
      );
      this.#dropData(command);
    }
    if (this.#opened !== opened) {
      this.#refused(
        opened,
        command,
        expired(command.isIndeterminate, `the session expired meanwhile: ${error.message}`),
      );
      return;
    }
    // The attempt was lost, and not refused.
    const isLost = error.code === "ERR_UNKNOWN_OUTCOME" || error.code === "ERR_NOT_LEADER";
    if (isLost) command.retryMs = Math.min(this.#host.retryMs * MAX_BACKOFF, command.retryMs * 2);
    else if (error.code === "ERR_SESSION_GAP" && opened.window.first !== command) this.#fillGap(opened, command);
    else {
      command.retryAt = performance.now() + command.backoffMs;
      command.backoffMs = Math.min(BACKOFF_MS[1], command.backoffMs * 2);
    }
    // Others of this turn may have failed as well. They are sent again together, in order.
    this.#scheduleNextTurn();
  }

  /** The cluster misses a command before this one. Sends again the earlier ones that should have arrived by now. */
  #fillGap(opened: Opened, { sequence, attempt }: Command): void {
    for (const earlier of opened.window) {
      if (earlier.sequence >= sequence) return;
      if (!earlier.isInFlight || earlier.attempt > attempt) continue;
      this.#callBack(opened, earlier);
    }
  }

  /**
   * The session has expired. Commands under way will be told the same, and the others are settled here. Those that were never sent go into
   * the next session.
   */
  #expired(opened: Opened, command: Command, error: RaftError): void {
    if (this.#opened === opened) this.#opened = undefined;
    const isUnsent = (other: Command) => other.attempt === 0 && !other.isSettled;
    const unsent = [...opened.window].filter(isUnsent);
    if (unsent.length > 0) {
      opened.window.keep((other) => !isUnsent(other));
      this.#waitAgain(unsent);
    }
    for (const other of [...opened.window]) {
      if (other === command || !other.isInFlight)
        this.#refused(opened, other, expired(other.isIndeterminate, error.message));
    }
    this.#pump();
  }

  /**
   * Leaves a broken session, once no attempt is under way: only its end tells whether a command is in doubt. Those that are cannot
   * be sent again, since the next session would not recognize them. The others go into it, in their order.
   */
  #leave(opened: Opened, now: number): void {
    this.#takeForLost(opened, now);
    if (opened.window.some(({ isInFlight }) => isInFlight)) return;
    this.#opened = undefined;
    const isSafe = (command: Command) => !command.isSettled && !command.isIndeterminate;
    const safe = [...opened.window].filter(isSafe);
    opened.window.keep((command) => !isSafe(command));
    for (const command of safe) command.attempt = command.retryAt = 0;
    this.#waitAgain(safe);
    const message = `session ${opened.id} has expired, or etcd was restored from a backup; the command may or may not have been applied`;
    for (const command of [...opened.window]) this.#refused(opened, command, expired(true, message));
  }

  /** Takes the sequence numbers from commands, and puts them before those that have none. */
  #waitAgain(unsent: readonly Command[]): void {
    const behind = this.#waiting.values();
    this.#waiting.clear();
    for (const command of unsent) {
      command.sequence = 0;
      this.#windowBytes -= rangeBytes(command.data);
    }
    for (const command of [...unsent, ...behind]) command.place = this.#waiting.add(command);
  }

  /** Settles a command that is not under way with an error. If it has a sequence number, an empty command will use that. */
  #giveUp(command: Command, cause: RaftError): void {
    fail(command, verdict(command.isIndeterminate, cause));
    if (command.sequence === 0) this.#waiting.take(command.place);
    this.#dropData(command);
  }

  #timeOut(command: Command): void {
    this.#giveUp(command, late("ERR_TIMEOUT", "not delivered", command.options.timeoutMs, this.trouble));
  }

  #takeWaiting(): Command[] {
    const taken = this.#waiting.values();
    this.#waiting.clear();
    for (const command of taken) this.#dropData(command);
    return taken;
  }

  /** Gives up the commands whose deadline has passed. Those under way have a time-out of their own. */
  #dropOverdue(now: number): void {
    const overdue: Command[] = [];
    let earliest = Number.POSITIVE_INFINITY;
    for (const command of [...(this.#opened?.window ?? []), ...this.#waiting.values()]) {
      if (command.isSettled) continue;
      if (command.deadline > now) earliest = Math.min(earliest, command.deadline);
      else if (!command.isInFlight) overdue.push(command);
    }
    this.#earliestDeadline = nextCheck(earliest, now);
    for (const command of overdue) this.#timeOut(command);
  }

  /** Sets the timer for the next command to be sent again, or to be given up. */
  #arm(now: number): void {
    const opened = this.#opened;
    let next = this.#waiting.size > 0 || opened?.isBroken ? this.#earliestDeadline : Number.POSITIVE_INFINITY;
    if (opened !== undefined && opened.window.length > 0) {
      next = Math.min(next, opened.lostAt);
      const unsent = this.#isWanted(opened) ? firstUnsent(opened) : undefined;
      if (unsent !== undefined) next = Math.min(next, this.#earliestDeadline, Math.max(unsent.retryAt, now + 1));
    }
    // A timer that is early does no harm, and setting it takes longer than to look once more.
    if (next < Number.POSITIVE_INFINITY && next >= this.#timerAt) return;
    clearTimeout(this.#timer);
    this.#timerAt = next;
    if (next === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.min(2 ** 31 - 1, Math.max(1, Math.ceil(next - now)));
    this.#timer = setTimeout(() => {
      this.#timerAt = Number.POSITIVE_INFINITY;
      this.#pump();
    }, delayMs);
  }
}

/** Whether the caller still waits. */
function isOpen({ isSettled }: Command): boolean {
  return !isSettled;
}

/** An empty command that consumes a sequence number. */
function emptyCommand(): ByteRange {
  return { bytes: new Uint8Array(SESSION_HEADER_BYTES), start: SESSION_HEADER_BYTES, end: SESSION_HEADER_BYTES };
}
