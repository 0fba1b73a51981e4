import type { RaftError, Warn } from "../../base/errors/errors.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { Applied } from "../../machine/apply.ts";
import type { ByteRange } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { Call, DEFAULT_OPTIONS } from "./call.ts";
import type { Channel } from "./channel.ts";

/** The faults that a test injects between clients and peers. `client` is undefined for a client without faults. */
export interface ClientFaults {
  /** Whether a fault blocks everything between a client and a peer. */
  isBlocked(client: string | undefined, peer: PeerId): boolean;
  /** Draws the delay of the next message in milliseconds; undefined if it is lost. */
  delay(client: string | undefined, peer: PeerId): number | undefined;
  /** Draws the delay of a second copy of a request; undefined if there is none. Only idempotent requests are copied. */
  delayOfCopy(client: string, peer: PeerId, isIdempotent: boolean, warn: Warn): number | undefined;
}

/** The proposer, as the faults see it. */
export interface FaultsOwner {
  readonly clock: Clock;
  readonly stopReason: RaftError | undefined;
  submit(call: Call): void;
  send(call: Call): void;
  channelFor(call: Call): Channel | undefined;
  isUsable(channel: Channel, call: Call): boolean;
  hasRoom(channel: Channel, call: Call): boolean;
  enqueue(call: Call, channel: Channel): void;
  complete(call: Call, applied: Applied, index: number, term: number): void;
  takeRefusal(call: Call, error: RaftError, isLatest: boolean): void;
  onLost(call: Call): void;
}

/** A request at the end of its delay. */
interface Arrival {
  readonly call: Call;
  readonly data: ByteRange;
  readonly channel: Channel;
}

/**
 * Delays, drops and copies the messages between a proposer and its channels. A client has none until a fault is set,
 * and keeps it from then on, since delayed messages outlast their fault.
 *
 * It restores the order of a session's commands before they enter the channel: one that overtook its predecessor would
 * be appended to the log, only to be refused when it is applied. Invariant: a command waits only for a predecessor that
 * is delayed or waits itself, so every wait ends.
 */
export class InjectedFaults {
  readonly #owner: FaultsOwner;
  readonly #network: ClientFaults;
  readonly #warn: Warn;
  /** Cancels the delayed messages. */
  readonly #delays = new Set<() => void>();
  /** The sessions' commands that are delayed or wait, each with the requests of its successor that wait for it. */
  readonly #expected = new Map<Call, Arrival[]>();

  constructor(owner: FaultsOwner, network: ClientFaults, warn: Warn) {
    this.#owner = owner;
    this.#network = network;
    this.#warn = warn;
  }

  /** See {@link ClientFaults.isBlocked}. */
  isBlocked(client: string | undefined, peer: PeerId): boolean {
    return this.#network.isBlocked(client, peer);
  }

  /** Whether a request of this call is delayed or waits. Always false outside a session. */
  holds(call: Call): boolean {
    return this.#expected.has(call);
  }

  /** Passes an attempt to its channel: now, later, twice or never. */
  send(call: Call, channel: Channel): void {
    const { route, pipeline } = call.options;
    const delayMs = this.#network.delay(route.client, channel.peer);
    if (delayMs === undefined) {
      // The client could not know that the request, and not the reply, was lost.
      call.indeterminate++;
      this.#owner.onLost(call);
      return;
    }
    const mayOvertake = pipeline !== undefined && this.#expected.size > 0;
    if (delayMs === 0 && !mayOvertake) this.#owner.enqueue(call, channel);
    else this.#sendLater(call, channel, delayMs);
    if (route.client !== undefined && call.state === "sent") this.#duplicate(call, channel, route.client);
  }

  /** Passes a result from `peer` to the proposer: now, later or never. */
  onResult(peer: PeerId, call: Call, applied: Applied, index: number, term: number): void {
    const owner = this.#owner;
    const delayMs = this.#network.delay(call.options.route.client, peer);
    if (delayMs === 0) owner.complete(call, applied, index, term);
    else if (delayMs === undefined) owner.onLost(call);
    else this.#after(delayMs, owner.complete.bind(owner, call, applied, index, term));
  }

  /** Like {@link onResult}, for a refusal. @param isLatest whether it answers the call's latest attempt. */
  onRefused(peer: PeerId, call: Call, error: RaftError, isLatest: boolean): void {
    const delayMs = this.#network.delay(call.options.route.client, peer);
    if (delayMs !== undefined) this.#after(delayMs, () => this.#owner.takeRefusal(call, error, isLatest));
    else if (isLatest) this.#owner.onLost(call);
  }

  /** Drops the delayed messages. The owner must fail their calls. */
  dropDelayed(): void {
    for (const cancel of this.#delays) cancel();
    this.#delays.clear();
    this.#expected.clear();
  }

  /** Delays a request. It is on its way, so it arrives whatever becomes of its call. */
  #sendLater(call: Call, channel: Channel, delayMs: number): void {
    const arrival = { call, data: call.data, channel };
    call.indeterminate++;
    if (call.options.pipeline !== undefined && !this.#expected.has(call)) this.#expected.set(call, []);
    this.#after(delayMs, () => this.#arrive(arrival));
  }

  /** Delivers a request and its waiting successors, or holds the request until its predecessor is delivered. */
  #arrive(first: Arrival): void {
    const arrivals = [first];
    for (const arrival of arrivals) {
      const { call } = arrival;
      const predecessor = call.options.pipeline?.predecessorOf?.(call);
      const waiting = predecessor && this.#expected.get(predecessor);
      if (waiting !== undefined) waiting.push(arrival);
      else {
        arrivals.push(...(this.#expected.get(call) ?? []));
        this.#expected.delete(call);
        this.#deliver(arrival);
      }
    }
  }

  #deliver(arrival: Arrival): void {
    const { call, data, channel } = arrival;
    const needsAttempt = call.state === "sent" && call.channel === undefined;
    // A session replaces the data of a command that its caller has abandoned.
    if (needsAttempt && call.data === data) call.indeterminate--;
    else this.#deliverStray(arrival);
    if (!needsAttempt) return;
    if (this.#owner.channelFor(call) === channel) this.#owner.enqueue(call, channel);
    else this.#owner.send(call);
  }

  /** Sends a second copy of a request, if a fault says so. */
  #duplicate(call: Call, channel: Channel, client: string): void {
    const delayMs = this.#network.delayOfCopy(client, channel.peer, call.repeatable === "always", this.#warn);
    if (delayMs === undefined) return;
    // The copy may be applied even if the original is refused.
    call.indeterminate++;
    this.#after(delayMs, this.#deliverStray.bind(this, { call, data: call.data, channel }));
  }

  /** Delivers a copy, or an attempt that its call no longer awaits. Its reply is ignored, and it is never resent. */
  #deliverStray({ call, data, channel }: Arrival): void {
    if (!this.#owner.isUsable(channel, call)) return;
    const { kind, pipeline, minIndex } = call.options;
    const route = { ...DEFAULT_OPTIONS.route, to: channel.peer };
    const options = { ...DEFAULT_OPTIONS, kind, pipeline, minIndex, route };
    const ignore = () => {};
    const stray = new Call(data, options, this.#owner.clock.now(), ignore, ignore, 0);
    if (stray.isCommand) {
      // Its session does not know it.
      stray.state = "done";
      if (this.#owner.hasRoom(channel, stray)) channel.add(stray);
    } else {
      // A query may wait in the peer indefinitely, so it needs a deadline that cancels it.
      this.#owner.submit(stray);
    }
  }

  /** Runs a task after a delay, or synchronously if that is 0. No timer is set once the owner has stopped. */
  #after(ms: number, task: () => void): void {
    if (ms === 0) task();
    else if (this.#owner.stopReason === undefined) {
      const cancel = this.#owner.clock.after(ms, () => {
        this.#delays.delete(cancel);
        task();
      });
      this.#delays.add(cancel);
    }
  }
}
