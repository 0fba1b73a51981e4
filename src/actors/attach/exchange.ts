import type { RaftErrorCode } from "../../base/errors/errors.ts";
import type { Port } from "../../cluster/client/channel.ts";
import { type ChannelReply, type ChannelRequest, QUERY_OVERHEAD_BYTES } from "../../cluster/client/protocol.ts";
import { decodeResults } from "../../machine/codec/codec.ts";
import type { PeerId } from "../../raft/message.ts";
import type { ChannelMessage } from "./messages.ts";

/** An additional client of a supervisor's channels. */
export interface Guest {
  /** The size of its unanswered requests. The exchange maintains it. */
  pendingBytes: number;
  receive(message: ChannelMessage): void;
}

/** Answers a request that was not forwarded to its peer. */
export function refuse(
  guest: Guest,
  channel: number,
  { firstId, count }: { readonly firstId: number; readonly count: number },
  code: RaftErrorCode,
  message: string,
): void {
  const error = { code, message, outcome: "not-applied" } as const;
  guest.receive({ kind: "reply", channel, reply: { kind: "refused", firstId, count, error } });
}

/**
 * Lets guests use a thread's channels to the peers. A peer sees a single client: the supervisor's own calls have
 * positive ids and pass unchanged, and the guests' calls get negative ones.
 */
export class Exchange {
  readonly #channels = new Map<number, SharedChannel>();
  readonly #guests = new Set<Guest>();
  readonly #appliedBy: (peer: PeerId) => number;
  readonly #runningQuery: (peer: PeerId) => number | undefined;
  #nextChannel = 1;
  #isSealed = false;

  /**
   * @param runningQuery see `MachineCalls.queryId`.
   * @param appliedBy the last entry that a peer has applied, which bounds where a new guest's watches start.
   */
  constructor(runningQuery: (peer: PeerId) => number | undefined, appliedBy: (peer: PeerId) => number = () => 0) {
    this.#runningQuery = runningQuery;
    this.#appliedBy = appliedBy;
  }

  /** Shares the channel to a new incarnation of a peer. @returns the port for the supervisor's own calls. */
  share(peer: PeerId, port: Port): Port {
    const channel = this.#nextChannel++;
    const shared = new SharedChannel(channel, peer, port);
    this.#channels.set(channel, shared);
    this.#broadcast({ kind: "opened", channel, peer });
    return {
      listen: (onReply, onClose) =>
        port.listen((reply) => {
          if ("firstId" in reply && reply.firstId < 0) return shared.route(reply);
          if (reply.kind === "failed") {
            shared.failure = reply;
            this.#broadcast({ kind: "reply", channel, reply });
          }
          if (reply.kind === "leader" && !this.#isSealed) {
            if (!reply.isRepeat) shared.view = reply;
            for (const guest of this.#guests) {
              const running = reply.isRepeat ? undefined : this.#runningQueries(guest);
              guest.receive({ kind: "reply", channel, reply: { ...reply, running } });
            }
          }
          onReply(reply);
        }, onClose),
      send: (request) => port.send(request),
      drain: () => port.drain(),
      poll: port.poll,
      close: () => {
        port.close();
        this.#channels.delete(channel);
        shared.forgetAll();
        this.#broadcast({ kind: "closed", channel });
      },
    };
  }

  /** Adds a guest, which at once receives the open channels, the leaders that their peers know, and their failures. */
  join(guest: Guest): void {
    this.#guests.add(guest);
    for (const [channel, { peer, view, failure }] of this.#channels) {
      guest.receive({ kind: "opened", channel, peer });
      if (view !== undefined)
        guest.receive({ kind: "reply", channel, reply: { ...view, applied: this.#appliedBy(peer) } });
      if (failure !== undefined) guest.receive({ kind: "reply", channel, reply: failure });
    }
  }

  /** Forwards a request, unless its channel has closed: the guest is about to learn that. */
  send(guest: Guest, channel: number, request: ChannelRequest): void {
    if (this.#isSealed && request.kind === "propose")
      refuse(guest, channel, request, "ERR_NOT_LEADER", "the owner is stopping");
    else this.#channels.get(channel)?.send(guest, request);
  }

  /** Accepts no more commands. It reports no leader, so the guests keep their commands for the next owner. */
  seal(): void {
    this.#isSealed = true;
    for (const [channel, shared] of this.#channels) {
      shared.view = { kind: "leader", term: shared.view?.term ?? 0, leader: undefined };
      this.#broadcast({ kind: "reply", channel, reply: shared.view });
    }
  }

  /** See `Port.poll`. */
  poll(channel: number): void {
    this.#channels.get(channel)?.port.poll?.();
  }

  /** Removes a guest, and cancels its queries, which might otherwise wait at a peer forever. */
  leave(guest: Guest): void {
    this.#guests.delete(guest);
    for (const shared of this.#channels.values()) shared.cancel(guest, () => true);
  }

  /** An id of another exchange may coincide with one of this guest, whose query then stays at that peer too. */
  #runningQueries(guest: Guest): Record<PeerId, number | undefined> {
    const channels = [...this.#channels.values()];
    return Object.fromEntries(channels.map((one) => [one.peer, one.idAtGuest(guest, this.#runningQuery(one.peer))]));
  }

  #broadcast(message: ChannelMessage): void {
    for (const guest of this.#guests) guest.receive(message);
  }
}

/** A guest's request that is not fully answered. */
interface Forwarded {
  readonly guest: Guest;
  /** The id of a call at the peer, minus its id at the guest. */
  readonly shift: number;
  readonly isQuery: boolean;
  readonly bytes: number;
  unanswered: number;
}

/** Translates the ids of the guests' calls on one channel. */
class SharedChannel {
  readonly peer: PeerId;
  /** The peer's latest report of its leader. */
  view: Extract<ChannelReply, { kind: "leader" }> | undefined;
  /** Why the peer's thread is ending. A guest may join between this report and the end. */
  failure: Extract<ChannelReply, { kind: "failed" }> | undefined;
  readonly #channel: number;
  readonly port: Port;
  /** The request of each unanswered call, by the call's id at the peer. */
  readonly #calls = new Map<number, Forwarded>();
  #lowestId = 0;

  constructor(channel: number, peer: PeerId, port: Port) {
    this.#channel = channel;
    this.peer = peer;
    this.port = port;
  }

  send(guest: Guest, request: ChannelRequest): void {
    if (request.kind === "cancel") {
      const ids = new Set(request.ids);
      this.cancel(guest, (id) => ids.has(id));
      return;
    }
    if (request.kind === "wake") {
      this.port.send(request);
      return;
    }
    const { count } = request;
    // One id is left out, so that no reply can span two requests.
    this.#lowestId -= count + 1;
    const firstId = this.#lowestId;
    const bytes = request.packed.length + count * QUERY_OVERHEAD_BYTES;
    const isQuery = request.kind === "query";
    const forwarded = { guest, shift: firstId - request.firstId, isQuery, bytes, unanswered: count };
    for (let id = firstId; id < firstId + count; id++) this.#calls.set(id, forwarded);
    guest.pendingBytes += bytes;
    this.port.send({ ...request, firstId });
  }

  /** Translates an id at the peer. Undefined unless it is that of an unanswered call of this guest. */
  idAtGuest(guest: Guest, id = 0): number | undefined {
    const call = this.#calls.get(id);
    return call?.guest === guest ? id - call.shift : undefined;
  }

  /** Cancels some queries of a guest. @param isMeant receives the id at the guest. */
  cancel(guest: Guest, isMeant: (id: number) => boolean): void {
    const ids: number[] = [];
    for (const [id, call] of this.#calls)
      if (call.guest === guest && call.isQuery && isMeant(id - call.shift)) ids.push(id);
    if (ids.length > 0) this.port.send({ kind: "cancel", ids });
  }

  /** Delivers a reply to the guest that it is for. */
  route(reply: Extract<ChannelReply, { firstId: number }>): void {
    const { firstId } = reply;
    const count = reply.kind === "answers" ? decodeResults(reply.answers, true).length : reply.count;
    let forwarded: Forwarded | undefined;
    for (let id = firstId; id < firstId + count; id++) {
      // A cancelled query may get a second reply.
      const found = this.#calls.get(id);
      forwarded ??= found;
      if (found !== undefined && reply.kind !== "appended") this.#forget(id, found);
    }
    if (forwarded === undefined) return;
    const { guest, shift } = forwarded;
    guest.receive({ kind: "reply", channel: this.#channel, reply: { ...reply, firstId: firstId - shift } });
  }

  forgetAll(): void {
    for (const [id, forwarded] of this.#calls) this.#forget(id, forwarded);
  }

  #forget(id: number, forwarded: Forwarded): void {
    this.#calls.delete(id);
    if (--forwarded.unanswered === 0) forwarded.guest.pendingBytes -= forwarded.bytes;
  }
}
