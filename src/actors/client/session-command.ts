import type { RaftError } from "../../base/errors.ts";
import type { Fifo } from "../../base/fifo.ts";
import type { ByteRange } from "../../raft/entry.ts";
import { performance, queueMicrotask } from "../../timers.ts";
import { forgetAbort } from "../shared/abort.ts";
import type { Proposed } from "./call-options.ts";
import { type CallOptions, type CallResult, WaitingCall } from "./waiting-call.ts";

/** A session that is open in the cluster. A `Session` opens another when this one has expired. */
export interface Opened {
  readonly id: number;
  readonly owner: number;
  nextSequence: number;
  /** The commands with sequence numbers, in order, from the first without an answer. */
  readonly window: Fifo<Command>;
  /** All commands before this sequence number are under way, or were answered. */
  sentBefore: number;
  /** No attempt that is under way counts as lost before this time. */
  lostAt: number;
  /** `Restarts.count` when it was opened. */
  readonly restarts: number | undefined;
  /** Whether the cluster is known to refuse all its further commands; see {@link showsBroken}. */
  isBroken: boolean;
}

/**
 * Whether the refusal of a command shows that the cluster's state lacks its session, or answered commands of it. Both are
 * final: nobody opens that session again, or sends an answered command.
 */
export function showsBroken({ code, outcome }: RaftError, { wasFirst }: Command): boolean {
  if (code === "ERR_SESSION_GAP") return wasFirst;
  return code === "ERR_SESSION_EXPIRED" || (code === "ERR_SESSION_CONFLICT" && outcome !== "applied");
}

/** The first command of the window that is neither under way nor answered. */
export function firstUnsent(opened: Opened): Command | undefined {
  const { window, nextSequence } = opened;
  const first = window.first?.sequence ?? nextSequence;
  for (opened.sentBefore = Math.max(opened.sentBefore, first); opened.sentBefore < nextSequence; opened.sentBefore++) {
    const command = window.at(opened.sentBefore - first);
    if (command?.isAnswered === false && !command.isInFlight) return command;
  }
  return undefined;
}

/** A command of a session that the cluster has not answered yet. */
export class Command {
  /** The encoded command. Its buffer has room for the session's header before it. */
  data: ByteRange;
  /** Those of its attempts, too. */
  readonly options: CallOptions;
  readonly startedAt = performance.now();
  readonly resolve: (result: Proposed) => void;
  readonly reject: (error: RaftError) => void;
  onAbort: (() => void) | undefined = undefined;
  /** Before it has a sequence number: its place among the waiting commands. */
  place = 0;
  sequence = 0;
  /** Whether the caller has its result or error. */
  isSettled = false;
  /** Whether the cluster has answered. */
  isAnswered = false;
  /** Whether an attempt was sent and has not ended. */
  isInFlight = false;
  /** The number of the last attempt, counted over all commands. */
  attempt = 0;
  /** Whether all earlier commands were answered when the last attempt was sent. */
  wasFirst = false;
  /** Whether an attempt without an answer may have been appended to a log. */
  isIndeterminate = false;
  /** The wait for an answer before the command is sent again. */
  retryMs: number;
  backoffMs: number = BACKOFF_MS[0];
  /** Under way: when the attempt counts as lost. Otherwise: when the command may be sent again. */
  retryAt = 0;

  constructor(
    data: ByteRange,
    options: CallOptions,
    retryMs: number,
    resolve: Command["resolve"],
    reject: Command["reject"],
  ) {
    this.data = data;
    this.options = options;
    this.retryMs = retryMs;
    this.resolve = resolve;
    this.reject = reject;
  }

  get deadline(): number {
    return this.startedAt + this.options.timeoutMs;
  }
}

/** The first and the longest wait before an attempt that follows a refusal, in milliseconds. It doubles each time. */
export const BACKOFF_MS = [5, 250] as const;

/** Settles the caller's promise with a result. */
export function settle(command: Command, result: Proposed): void {
  end(command);
  command.resolve(result);
}

/** Settles the caller's promise with an error. */
export function fail(command: Command, error: RaftError): void {
  end(command);
  command.reject(error);
}

function end(command: Command): void {
  command.isSettled = true;
  if (command.onAbort !== undefined) forgetAbort(command.options.signal, command.onAbort);
}

/** Hears how the attempts of a session end. */
export interface AttemptListener {
  answered(opened: Opened, command: Command, result: Proposed): void;
  failed(opened: Opened, command: Command, attempt: number, error: RaftError): void;
}

/** One attempt to have a command carried out, or a group of commands whose attempts have consecutive numbers. */
export class Attempt extends WaitingCall {
  readonly #listener: AttemptListener;
  readonly #opened: Opened;
  readonly commands: Command[];
  readonly #number: number;

  constructor(
    data: ByteRange,
    options: CallOptions,
    startedAt: number,
    opened: Opened,
    command: Command,
    listener: AttemptListener,
  ) {
    super(data, options, startedAt);
    this.#listener = listener;
    this.#opened = opened;
    this.commands = [command];
    this.#number = command.attempt;
  }

  resolve(result: CallResult, nth: number): void {
    this.#listener.answered(this.#opened, this.commands[nth] as Command, result);
  }

  reject(error: RaftError, nth: number): void {
    // A refusal may come while the window is being read, and changes it.
    queueMicrotask(() => this.#listener.failed(this.#opened, this.commands[nth] as Command, this.#number + nth, error));
  }
}
