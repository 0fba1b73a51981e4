import Denque from "denque";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { SIGNAL } from "../../base/options/option-types.ts";
import { peerIdOf } from "../../base/options/peer-ref.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import type { Outcome } from "../../base/time/outcome.ts";
import { aborted } from "../../cluster/client/call-errors.ts";
import type { Message, MessageType, PeerId } from "../../raft/message.ts";
import type { FaultCall } from "../transport/faults.ts";
import {
  type HeldPacket,
  HOLD_LIMIT,
  type HoldFilter,
  type HoldReport,
  type HoldRequest,
} from "../transport/held-packets.ts";
import { decodeFrames, TYPE_CODES } from "../transport/wire.ts";
import type { HeldMessage, Hold, HoldMatch } from "./fault-control.ts";

const MATCH = strictOptions<HoldMatch>("hold: ", { from: true, to: true, type: true });
const NEXT = strictOptions("next: ", { signal: SIGNAL });

/** What holds need from a cluster, on threads or simulated. */
export interface HoldBackend {
  /** Resolves once the network has handled the request. It handles them in order. */
  send(request: HoldRequest): Promise<void>;
  /** Creates a promise that a test awaits, which moves virtual time. */
  wait<Value>(begin: (outcome: Outcome<Value>) => void): Promise<Value>;
  /** @throws RaftError `ERR_UNKNOWN_PEER` */
  checkPeer(id: PeerId): void;
  readonly warn: Warn;
}

/** A hold that has not ended. At least one of its two queues is empty. */
interface Active {
  readonly filter: HoldFilter;
  readonly unread: Denque<HeldMessage>;
  /** The pending calls of `next`. They get undefined when the hold ends. */
  readonly readers: Set<Outcome<HeldMessage | undefined>>;
}

/** The test's side of `faults.hold`; transport/held-packets.ts is the network's. */
export class Holds {
  readonly #backend: HoldBackend;
  readonly #active = new Map<number, Active>();
  #count = 0;
  #isStopped = false;

  constructor(backend: HoldBackend) {
    this.#backend = backend;
  }

  /** See `ScriptedFaults.hold`. */
  async start<Type extends MessageType>(match: HoldMatch<Type> = {}): Promise<Hold<Type>> {
    if (this.#isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
    const [hold, filter] = [++this.#count, this.#filterOf(match)];
    this.#active.set(hold, { filter, unread: new Denque(), readers: new Set() });
    await this.#backend.send({ action: "start", hold, filter });
    const read = (signal?: AbortSignal) => this.#read(hold, signal) as Promise<HeldMessage<Type> | undefined>;
    const release = () => this.#end(hold, "release");
    return {
      next: async (options = {}) => (await read(signalOf(options))) ?? Promise.reject(this.#endedError()),
      release,
      discard: () => this.#end(hold, "discard"),
      [Symbol.asyncDispose]: release,
      async *[Symbol.asyncIterator]() {
        for (let message = await read(); message !== undefined; message = await read()) yield message;
      },
    };
  }

  /** The holds that have not ended. */
  get inForce(): FaultCall[] {
    return Array.from(this.#active.values(), ({ filter }) => ["hold", filter]);
  }

  /** Receives what the network reports. */
  take({ hold, held }: HoldReport): void {
    const active = this.#active.get(hold);
    if (active === undefined) return;
    const [reader] = active.readers;
    if (held === undefined) this.#backend.warn(fullError(active.filter));
    else if (reader === undefined) active.unread.push(this.#messageOf(hold, held));
    else {
      active.readers.delete(reader);
      reader.resolve(this.#messageOf(hold, held));
    }
  }

  /** Releases all holds, the oldest first. */
  async releaseAll(): Promise<void> {
    await Promise.all([...this.#active.keys()].map((hold) => this.#end(hold, "release")));
  }

  /** Ends all holds, since the cluster has stopped. */
  stop(): void {
    this.#isStopped = true;
    void this.releaseAll();
  }

  async #read(hold: number, signal: AbortSignal | undefined): Promise<HeldMessage | undefined> {
    if (signal?.aborted) throw aborted(signal);
    const active = this.#active.get(hold);
    if (active === undefined || active.unread.length > 0) return active?.unread.shift();
    let leave = () => {};
    const waiting = this.#backend.wait<HeldMessage | undefined>((reader) => {
      const abort = () => {
        leave();
        reader.reject(aborted(signal as AbortSignal));
      };
      leave = () => {
        active.readers.delete(reader);
        forgetAbort(signal, abort);
      };
      active.readers.add(reader);
      whenAborted(signal, abort);
    });
    return waiting.finally(leave);
  }

  async #end(hold: number, action: "release" | "discard"): Promise<void> {
    const active = this.#active.get(hold);
    if (active === undefined) return;
    this.#active.delete(hold);
    for (const reader of active.readers) reader.resolve(undefined);
    await this.#send({ action, hold });
  }

  /** A stop loses every message, so it is no error here. */
  async #send(request: HoldRequest): Promise<void> {
    if (this.#isStopped) return;
    await this.#backend.send(request).catch((error: unknown) => {
      if (!(error instanceof RaftError && error.code === "ERR_STOPPED")) throw error;
    });
  }

  #messageOf(hold: number, held: HeldPacket): HeldMessage {
    const { from, to, bytes } = held.packet;
    const deliver = () => this.#send({ action: "deliver", hold, held });
    const drop = () => this.#send({ action: "drop", hold, held });
    return { from, to, ...withoutPayload(decodeFrames(bytes)[0] as Message), deliver, drop };
  }

  #filterOf(match: HoldMatch): HoldFilter {
    MATCH.check(match);
    const [from, to] = [match.from, match.to].map((peers) => listOf(peers)?.map(peerIdOf));
    const filter = { from, to, type: listOf(match.type) };
    for (const id of [...(filter.from ?? []), ...(filter.to ?? [])]) this.#backend.checkPeer(id);
    if (filter.from?.length === 1 && filter.from.join() === filter.to?.join()) {
      throw invalidOption("hold: to", "another peer than the sender", match.to);
    }
    for (const type of filter.type ?? []) {
      if (!Object.hasOwn(TYPE_CODES, type))
        throw invalidOption("hold: type", `one of ${Object.keys(TYPE_CODES).join(", ")}`, type);
    }
    const empty = Object.entries(filter).find(([, list]) => list?.length === 0)?.[0];
    if (empty) this.#backend.warn(invalidOption(`hold: ${empty}`, "a value to match (omit it to match all)", []));
    return filter;
  }

  #endedError(): RaftError {
    return new RaftError("ERR_STOPPED", this.#isStopped ? "the supervisor was stopped" : "the hold has ended");
  }
}

function listOf<Value>(given: Value | readonly Value[] | undefined): Value[] | undefined {
  return given === undefined ? undefined : ([given].flat() as Value[]);
}

function signalOf(options: { readonly signal?: AbortSignal | undefined }): AbortSignal | undefined {
  NEXT.check(options);
  return options.signal;
}

function withoutPayload(message: Message) {
  if (message.type === "InstallSnapshot") {
    const { data: _, ...fields } = message;
    return fields;
  }
  if (message.type !== "AppendEntries") return message;
  const { batches, ...fields } = message;
  return { ...fields, entries: batches.map(({ firstIndex, lastIndex, term }) => ({ firstIndex, lastIndex, term })) };
}

function fullError(filter: HoldFilter): RaftError {
  const limit = `${HOLD_LIMIT.messages} messages or ${HOLD_LIMIT.bytes >> 20} MiB`;
  const advice = "Deliver or drop what it holds, or end it with release() or discard()";
  return new RaftError(
    "ERR_OVERLOADED",
    `the hold ${JSON.stringify(filter)} has ${limit}, and drops further ones. ${advice}`,
  );
}
