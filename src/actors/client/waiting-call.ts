import type { RaftError } from "../../base/errors.ts";
import { type ByteRange, ENTRY_HEADER_BYTES } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { performance, queueMicrotask } from "../../timers.ts";
import type { Call, Channel, Treatment } from "./channel.ts";
import { CommandGroup } from "./command-group.ts";

/** The commands of a group are made within this many milliseconds. They share the deadline of the last. */
const MAX_GROUP_MS = 1;

/** The ways that the calls of a client may take. */
export interface Route {
  /** The peer that must handle the call. Undefined for the leader. */
  readonly to: PeerId | undefined;
  /** The peers that the call may be sent to. Undefined for all. */
  readonly via: ReadonlySet<PeerId> | undefined;
  /** The client's name, for faults between clients and peers. */
  readonly client: string | undefined;
}

/** The options of a call. Many calls have the same ones, and share this object. */
export interface CallOptions extends Treatment {
  readonly route: Route;
  /** How long the call may take, from {@link WaitingCall.startedAt} on. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The options of a command for which the app gives none. */
export const PLAIN: CallOptions = {
  kind: "propose",
  inSession: false,
  minIndex: 0,
  onAppended: undefined,
  route: { to: undefined, via: undefined, client: undefined },
  timeoutMs: 5_000,
  signal: undefined,
};

/** The result of the state machine, and the command's place in the log. */
export interface CallResult {
  readonly index: number;
  readonly term: number;
  readonly result: unknown;
}

/** A call that is not settled yet. */
export abstract class WaitingCall implements Call {
  data: ByteRange;
  readonly options: CallOptions;
  /** When the call was made; for a group, its latest command. */
  startedAt: number;
  count = 1;
  /** The data, once another command has joined the call. */
  group: CommandGroup | undefined = undefined;
  id: number | undefined = undefined;
  onAbort: (() => void) | undefined = undefined;
  /** The call's number among all waiting calls. */
  number = 0;
  /** The number of peers that died before they answered this call. */
  deaths = 0;
  /** The lane that it was given to. */
  channel: Channel<WaitingCall> | undefined = undefined;
  /** Whether an injected fault dropped the call or its reply. The client cannot tell which. */
  isLost = false;
  /** Whether the peer has replied, and an injected fault delays the reply. */
  isAnswered = false;
  /** Whether an earlier attempt may have been appended to a log. */
  isIndeterminate = false;

  constructor(data: ByteRange, options: CallOptions, startedAt: number) {
    this.data = data;
    this.options = options;
    this.startedAt = startedAt;
  }

  /** Whether a command that was made at this time may join the call: it lies behind the call's, and was made soon after the first. */
  isFollowedBy({ bytes, start }: ByteRange, time: number): boolean {
    const { data, group, startedAt } = this;
    const isSoon = time - (group?.times[0] ?? startedAt) < MAX_GROUP_MS;
    return isSoon && bytes === data.bytes && start === data.end + ENTRY_HEADER_BYTES;
  }

  /** Adds such a command. */
  join({ end }: ByteRange, time: number): void {
    if (this.group === undefined) {
      this.group = new CommandGroup(this.data, this.startedAt);
      this.data = this.group;
    }
    this.group.add(end, time);
    this.startedAt = time;
    this.count++;
  }

  /**
   * Called with a result. Of this method and the next, one is called once for each command, at the deadline at the latest.
   * @param nth the command's place in its group; 0 if there is none.
   */
  abstract resolve(result: CallResult, nth: number): void;
  abstract reject(error: RaftError, nth: number): void;
}

/** A call whose end is told to two functions, such as those of a promise. Each command of a group has its own. */
export class PlainCall extends WaitingCall {
  readonly #resolves: ((result: CallResult) => void)[];
  readonly #rejects: ((error: RaftError) => void)[];

  constructor(
    data: ByteRange,
    options: CallOptions,
    resolve: (result: CallResult) => void,
    reject: (error: RaftError) => void,
  ) {
    super(data, options, performance.now());
    this.#resolves = [resolve];
    this.#rejects = [reject];
  }

  /** Makes the promise of the command that has just joined. */
  promise(): Promise<CallResult> {
    return new Promise((resolve, reject) => {
      this.#resolves.push(resolve);
      this.#rejects.push(reject);
    });
  }

  resolve(result: CallResult, nth: number): void {
    this.#resolves[nth]?.(result);
  }

  reject(error: RaftError, nth: number): void {
    this.#rejects[nth]?.(error);
  }
}

/**
 * Rejects a call after its caller has attached a handler. Node.js keeps a list of promises that were rejected before, which costs more
 * than the rest of a refused call.
 */
export function rejectSoon(call: Pick<WaitingCall, "reject">, error: RaftError): void {
  queueMicrotask(() => call.reject(error, 0));
}
