import Denque from "denque";
import { invariant, type RaftError } from "../../base/errors/errors.ts";
import { Numbered } from "../../base/numbered.ts";
import { MAX_RESULTS, packOpenSession, SESSION_HEADER_BYTES, writeSessionHeader } from "../../machine/sessions.ts";
import { wholeOf } from "../../raft/entry.ts";
import { Call, type CallOptions, DEFAULT_OPTIONS, type Pipeline, type Route } from "./call.ts";
import { callError, causeOf, isTooLarge } from "./call-errors.ts";
import type { Proposed } from "./call-options.ts";
import type { SessionHost } from "./session-options.ts";

/** The most bytes of commands in the window, but at least one command. All of them are resent to each new leader. */
const WINDOW_BYTES = 8 << 20;
/** After this long, an unanswered registration is dropped, and repeated only if a command still waits for it. */
const REGISTER_TIMEOUT_MS = 60_000;
/** A command that is unanswered for this long is taken to wait for the cause of the cluster's stall. */
const STALLED_MS = 1_000;

/** A session that is registered in the cluster. The pipeline registers another when this one has expired. */
interface Registration {
  readonly id: number;
  readonly owner: number;
  /** `Restarts.count` when it was registered. */
  readonly restarts: number | undefined;
  /** The commands with sequence numbers, from the first that is not done. */
  readonly window: Denque<Call>;
  windowBytes: number;
  nextSequence: number;
  /** Whether etcd was restored to a state in which none of the window's commands can be applied. */
  isBroken: boolean;
}

/**
 * Numbers the commands of a session (dissertation 6.3), and releases them to the proposer within a sliding window. The
 * cluster applies them in the order of their numbers, so each number must be delivered: a command that its caller
 * abandons is still sent, without its payload.
 */
export class SessionPipeline implements Pipeline {
  refusals = 0;
  /** The options of a command for which the caller gives none. */
  readonly options: CallOptions;
  readonly #host: SessionHost;
  readonly #expireMs: number;
  readonly #onIndex: (index: number) => void;
  /** The commands without sequence numbers: the session is being registered, or its window is full. */
  readonly #held = new Numbered<Call>();
  #current: Registration | undefined;
  /** The command that registers the next session, until it is done. */
  #registering: Call | undefined;
  /** When the session was last used, on the wall clock and on the monotonic one. */
  #usedAtWall = 0;
  #usedAt = 0;

  /** @param onIndex receives the log index of each result. */
  constructor(host: SessionHost, route: Route, expireMs: number, onIndex: (index: number) => void) {
    this.options = { ...DEFAULT_OPTIONS, pipeline: this, route, retryMs: host.retryMs };
    this.#host = host;
    this.#expireMs = expireMs;
    this.#onIndex = onIndex;
  }

  /** Whether its first command waits because the storage is full. One with an unknown outcome gets no refusal. */
  get waitsForRoom(): boolean {
    const { proposer } = this.#host;
    const first = this.#current?.window.peekFront() ?? this.#registering;
    if (first === undefined) return false;
    const isStalled = proposer.clock.now() - first.startedAt >= STALLED_MS;
    const cause = first.refusal ?? (isStalled ? proposer.stallCause("propose") : undefined);
    return cause?.code === "ERR_STORAGE_FULL";
  }

  /** Submits a command, whose buffer has space for the session's header before it. */
  submit(call: Call): void {
    const { proposer } = this.#host;
    if (!proposer.admit(call)) return;
    this.#touch();
    const current = this.#current;
    if (current !== undefined && this.#held.size === 0 && hasCapacity(current)) {
      this.#release(current, call);
    } else {
      call.sequence = this.#held.add(call);
      this.#advance();
    }
  }

  onAbandoned(call: Call): boolean {
    if (this.#isHeld(call)) return false;
    const { bytes, start } = call.data;
    call.data = wholeOf(Uint8Array.from(bytes.subarray(start, start + SESSION_HEADER_BYTES)));
    return true;
  }

  predecessorOf(call: Call): Call | undefined {
    const window = this.#current?.window;
    const position = call.sequence - (window?.peekFront()?.sequence ?? 0);
    // A negative position would count from the end.
    const predecessor = position > 0 && window?.peekAt(position) === call ? window.peekAt(position - 1) : undefined;
    return predecessor?.state === "done" ? undefined : predecessor;
  }

  onRefused(call: Call, error: RaftError): boolean {
    const current = this.#current;
    const first = current?.window.peekFront();
    if (current === undefined || first === undefined) return false;
    if (current.window.peekAt(call.sequence - first.sequence) !== call) return false;
    // Its sequence number is resent without the payload.
    if (isTooLarge(error)) this.#host.proposer.abandon(call, error);
    current.isBroken ||= current.restarts !== this.#host.restarts?.count && showsBroken(error, call === first);
    if (current.isBroken) {
      call.state = "held";
      this.#advance();
    } else if (error.code === "ERR_SESSION_EXPIRED") this.#current = undefined;
    return current.isBroken;
  }

  onDone(call: Call, index: number): void {
    if (index > 0) this.#onIndex(index);
    if (this.#held.size > 0 && this.#isHeld(call)) {
      this.#held.take(call.sequence);
      if (this.#held.size === 0) this.#dropRegistering();
    } else this.#advance();
  }

  /** The sequence numbers may have a gap, so the next command registers another session. */
  onInterrupted(): void {
    this.#current = undefined;
  }

  #isHeld(call: Call): boolean {
    return this.#held.get(call.sequence) === call;
  }

  /** Slides the window, and releases the held commands that fit. */
  #advance(): void {
    if (this.#current?.isBroken) this.#leave(this.#current);
    const current = this.#current;
    if (current === undefined) {
      if (this.#held.size > 0) this.#register();
      return;
    }
    const { window } = current;
    while (window.peekFront()?.state === "done") current.windowBytes -= (window.shift() as Call).bytes;
    while (this.#held.size > 0 && hasCapacity(current)) this.#release(current, this.#held.takeFirst() as Call);
  }

  /** Gives a command the next sequence number, and sends it. */
  #release(current: Registration, call: Call): void {
    const { id: session, owner, window } = current;
    const { proposer } = this.#host;
    const sequence = current.nextSequence++;
    const acknowledged = window.peekFront()?.sequence ?? sequence;
    const { bytes, start } = call.data;
    writeSessionHeader(bytes, start + SESSION_HEADER_BYTES, { session, sequence, acknowledged, owner });
    call.sequence = sequence;
    window.push(call);
    invariant(
      window.peekAt(sequence - (window.peekFront() as Call).sequence) === call,
      () => "a session's window has a gap",
    );
    current.windowBytes += call.bytes;
    proposer.send(call);
  }

  /** Notes a use of the session. Drops it if it was idle for so long that the cluster may have done so. */
  #touch(): void {
    const mayHaveExpired = this.#noteUse() > this.#expireMs / 2;
    if (mayHaveExpired && this.#current?.isBroken === false && !this.#current.window.toArray().some(isAwaited)) {
      this.#current = undefined;
    }
  }

  /**
   * @returns the milliseconds since the last use. The wall clock may be set back, and the monotonic one stands still while
   * the machine is suspended. The log's time advances in both cases.
   */
  #noteUse(): number {
    const { clock } = this.#host.proposer;
    const [wall, now] = [clock.wall(), clock.now()];
    const idleMs = Math.max(wall - this.#usedAtWall, now - this.#usedAt);
    this.#usedAtWall = wall;
    this.#usedAt = now;
    return idleMs;
  }

  /** Registers a session in the cluster. If several attempts succeed, the other sessions are never used, and expire. */
  #register(): void {
    if (this.#registering !== undefined) return;
    const { proposer, drawOwner, restarts } = this.#host;
    const owner = drawOwner();
    const registered = ({ result }: Proposed<number>) => {
      this.#registering = undefined;
      this.#noteUse();
      const empty = { window: new Denque<Call>(), windowBytes: 0, nextSequence: 1, isBroken: false };
      this.#current = { id: result, owner, restarts: restarts?.count, ...empty };
      this.#advance();
    };
    const failed = (error: RaftError) => {
      // Whatever the outcome of the registration, no held command was sent.
      const cause = causeOf(error);
      const isLate = cause.code === "ERR_TIMEOUT" || cause.code === "ERR_NOT_LEADER";
      if (!isLate) for (const call of this.#held.values()) proposer.fail(call, cause);
      this.#registering = undefined;
      this.#advance();
    };
    const data = wholeOf(packOpenSession(owner, this.#expireMs));
    const options = { ...this.options, timeoutMs: REGISTER_TIMEOUT_MS };
    this.#registering = new Call(data, options, proposer.clock.now(), registered, failed, 0);
    proposer.submit(this.#registering);
  }

  /** No command waits any more. A registration that a peer has is kept, or short timeouts could never succeed. */
  #dropRegistering(): void {
    const call = this.#registering;
    if (call?.state !== "unrouted" && call?.refusal === undefined) return;
    this.#host.proposer.fail(call, callError("ERR_ABORTED", "no command waits for the session"));
  }

  /**
   * Abandons a broken session, once all its commands were refused. Those that may have been applied before the restore
   * fail, since the next session could not deduplicate them. The others move to it, in order.
   */
  #leave({ id, window }: Registration): void {
    const calls = window.toArray();
    if (calls.some(({ state }) => state === "sent" || state === "unrouted")) return;
    this.#current = undefined;
    const isSafe = (call: Call) => call.state === "held" && call.isAwaited && call.indeterminate === 0;
    const moved = [...calls.filter(isSafe), ...this.#held.values()];
    const failed = calls.filter((call) => !isSafe(call));
    this.#held.clear();
    for (const call of moved) call.sequence = this.#held.add(call);
    const message = `session ${id} has expired, or etcd was restored from a backup; the command may or may not have been applied`;
    for (const call of failed) this.#host.proposer.fail(call, callError("ERR_SESSION_EXPIRED", message));
  }
}

const isAwaited = (call: Call) => call.isAwaited;

function hasCapacity({ window, windowBytes, isBroken }: Registration): boolean {
  return window.length < MAX_RESULTS && windowBytes < WINDOW_BYTES && !isBroken;
}

/**
 * Whether a refusal shows that the cluster's state lacks the session, or commands of it that were answered. Both are
 * final: nobody registers that session again, or resends an answered command.
 */
function showsBroken({ code, outcome }: RaftError, isFirstInWindow: boolean): boolean {
  if (code === "ERR_SESSION_GAP") return isFirstInWindow;
  return code === "ERR_SESSION_EXPIRED" || (code === "ERR_SESSION_CONFLICT" && outcome !== "applied");
}
