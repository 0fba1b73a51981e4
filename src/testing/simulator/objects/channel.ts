import { callError, expired, verdict } from "../../../actors/client/call-errors.ts";
import type { QueryOptions } from "../../../actors/client/call-options.ts";
import { packQueries } from "../../../actors/peer/queries.ts";
import type { ChannelReply, ChannelRequest } from "../../../actors/shared/protocol.ts";
import type { RaftError } from "../../../base/errors.ts";
import type { Applied } from "../../../machine/apply.ts";
import { decodeResults, pack } from "../../../machine/codec.ts";
import { packOpenSession, packSessionCommand } from "../../../machine/sessions.ts";
import type { Channel } from "../../../object/executor/store-client.ts";
import type { Command, Query } from "../../../object/store/protocol.ts";
import { EntryKind, packEntries, wholeOf } from "../../../raft/entry.ts";
import { Violation } from "../checks/violation.ts";
import { CHANNEL_MS } from "../world.ts";
import type { Scheduler } from "./scheduler.ts";

const EXPIRE_MS = 3_600_000;
/** The pause after a refusal. It doubles with each refusal in a row. */
const MIN_PAUSE_MS = 5;
const MAX_PAUSE_MS = 200;
/** The wait for an answer doubles with each attempt, up to this many times the first wait. */
const MAX_BACKOFF = 16;
/** How long a late message is held up. */
const LATE_MS = [5, 300] as const;
const NO_COMMAND = new Uint8Array();

interface Session {
  readonly id: number;
  readonly owner: number;
  sequence: number;
  /** Whether the command with this sequence number has no result yet. */
  isPending: boolean;
}

/** One message that is sent again until it is answered. */
interface Exchange {
  readonly message: (id: number) => ChannelRequest;
  readonly onAnswer: (applied: Applied, index: number) => void;
  /** By id, the peers of the attempts that were not refused for certain. */
  readonly attempts: Map<number, number>;
  readonly kind: "query" | "command" | "session";
  waitMs: number;
  pauseMs: number;
}

/**
 * A client session in virtual time, with the guarantees of `Session`: commands apply once and in order, errors have true
 * outcomes, and each answer reflects what the session has seen before.
 */
export class SimChannel implements Channel {
  readonly #scheduler: Scheduler;
  readonly #client: number;
  readonly #late: number;
  #session: Session | undefined;
  #exchange: Exchange | undefined;
  /** Rejects the request in flight. */
  #reject: ((error: RaftError) => void) | undefined;
  #nextId = 1;
  #seen = 0;
  #leader = 0;

  /** @param late see `ObjectPlan`. */
  constructor(scheduler: Scheduler, late: number) {
    this.#late = late;
    this.#scheduler = scheduler;
    this.#client = scheduler.world.clients.attach((reply) => this.#perhapsLate(() => this.#receive(reply)));
  }

  propose(command: Command, { timeoutMs }: { readonly timeoutMs: number }): Promise<{ result: unknown }> {
    return this.#request(timeoutMs, (resolve) => this.#propose(pack(command), resolve));
  }

  read(query: Query, options: QueryOptions): Promise<{ answer: unknown; index: number }> {
    const { consistency = "linearizable", timeoutMs = 0 } = options;
    const minIndex = Math.max(this.#seen, options.minIndex ?? 0);
    return this.#request(timeoutMs, (resolve) => {
      const message = (firstId: number): ChannelRequest => {
        return { kind: "query", firstId, count: 1, packed: packQueries([wholeOf(pack(query))]), consistency, minIndex };
      };
      this.#begin("query", message, ({ result }, index) => resolve({ answer: result, index }));
    });
  }

  /** Drops the request in flight, whose promise never settles. Attempts that were sent may still be applied. */
  abandon(): void {
    this.#reject = undefined;
    this.#endExchange();
  }

  #request<Result>(timeoutMs: number, start: (resolve: (result: Result) => void) => void): Promise<Result> {
    const scheduler = this.#scheduler;
    if (this.#reject !== undefined)
      scheduler.report(new Violation("no crash of the code", "two requests are in flight"));
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      scheduler.after(Math.max(1, timeoutMs), () => {
        if (this.#reject !== reject) return;
        const mayApply = this.#exchange?.kind === "command" && this.#exchange.attempts.size > 0;
        this.#fail(verdict(mayApply, callError("ERR_TIMEOUT", `no answer within ${timeoutMs} ms`)));
      });
      start((result) => {
        this.#reject = undefined;
        scheduler.wake();
        resolve(result);
      });
    });
  }

  #fail(error: RaftError): void {
    this.#scheduler.wake();
    this.#reject?.(error);
    this.abandon();
  }

  #propose(command: Uint8Array, resolve: (proposed: { result: unknown }) => void): void {
    const session = this.#session;
    if (session === undefined) {
      const owner = this.#client * 2 ** 24 + this.#nextId;
      this.#begin("session", proposal(packOpenSession(owner, EXPIRE_MS)), ({ result }) => {
        this.#session = { id: result as number, owner, sequence: 0, isPending: false };
        this.#propose(command, resolve);
      });
      return;
    }
    // An abandoned command is sent again as an empty one. After that it is applied, or never will be.
    const isFiller = session.isPending;
    const sequence = isFiller ? session.sequence : ++session.sequence;
    session.isPending = true;
    const header = { session: session.id, sequence, acknowledged: sequence, owner: session.owner };
    const message = proposal(packSessionCommand(header, isFiller ? NO_COMMAND : command));
    const exchange = this.#begin(isFiller ? "session" : "command", message, ({ result, threw }) => {
      session.isPending = false;
      if (threw !== undefined) this.#session = undefined;
      if (isFiller) this.#propose(command, resolve);
      else if (threw === undefined) resolve({ result });
      else this.#fail(expired(exchange.attempts.size > 0, threw.message));
    });
  }

  #begin(kind: Exchange["kind"], message: Exchange["message"], onAnswer: Exchange["onAnswer"]): Exchange {
    const waitMs = this.#scheduler.world.plan.retryMs;
    this.#exchange = { kind, message, onAnswer, attempts: new Map(), waitMs, pauseMs: MIN_PAUSE_MS };
    this.#attempt(this.#exchange);
    return this.#exchange;
  }

  #attempt(exchange: Exchange): void {
    const { world, draw } = this.#scheduler;
    const id = this.#nextId++;
    // Half of the time it keeps to the leader that it knows. The other peers may lag, which matters for local reads.
    if (draw.chance(0.5)) this.#leader = world.clients.leader;
    const to = draw.chance(0.8) ? this.#leader : draw.integer(0, world.plan.peers - 1);
    exchange.attempts.set(id, to);
    const send = () => world.request(this.#client, to, exchange.message(id));
    if (exchange.kind === "query") send();
    else this.#perhapsLate(send);
    this.#retryAfter(exchange, exchange.waitMs * draw.between([0.5, 1.5]));
    exchange.waitMs = Math.min(2 * exchange.waitMs, MAX_BACKOFF * world.plan.retryMs);
  }

  #perhapsLate(deliver: () => void): void {
    const { draw } = this.#scheduler;
    if (draw.chance(this.#late)) this.#scheduler.after(draw.between(LATE_MS), deliver);
    else deliver();
  }

  #retryAfter(exchange: Exchange, ms: number): void {
    const id = this.#nextId;
    this.#scheduler.after(ms, () => {
      if (this.#exchange === exchange && this.#nextId === id) this.#attempt(exchange);
    });
  }

  #receive(reply: ChannelReply): void {
    const exchange = this.#exchange;
    if (exchange === undefined || !("firstId" in reply) || !exchange.attempts.has(reply.firstId)) return;
    const { clients, plan } = this.#scheduler.world;
    if (reply.kind === "refused") {
      const { leader, outcome } = reply.error;
      if (leader !== undefined) clients.leader = Number(leader.slice(1)) - 1;
      if (outcome === "not-applied") exchange.attempts.delete(reply.firstId);
      if (reply.firstId !== this.#nextId - 1) return;
      this.#retryAfter(exchange, exchange.pauseMs);
      exchange.pauseMs = Math.min(2 * exchange.pauseMs, MAX_PAUSE_MS);
      exchange.waitMs = plan.retryMs;
    } else if (reply.kind === "results" || reply.kind === "answers") {
      const [applied] = decodeResults(reply.kind === "results" ? reply.results : reply.answers);
      if (applied === undefined) return;
      if (applied.threw !== undefined && applied.threw.refusal?.code !== "ERR_SESSION_EXPIRED") {
        this.#scheduler.report(new Violation("no crash of the code", `the object store: ${applied.threw.message}`));
        return;
      }
      exchange.attempts.delete(reply.firstId);
      this.#endExchange();
      this.#seen = Math.max(this.#seen, reply.index);
      clients.finished(reply.index);
      exchange.onAnswer(applied, reply.index);
    }
  }

  /** Cancels the attempts of a query, which may wait for an entry that never comes. */
  #endExchange(): void {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    if (exchange?.kind !== "query") return;
    for (const [id, to] of exchange.attempts) {
      // The delay keeps the cancellation from overtaking its query.
      this.#scheduler.after(CHANNEL_MS[1], () =>
        this.#scheduler.world.request(this.#client, to, { kind: "cancel", ids: [id] }),
      );
    }
  }
}

/** A leader writes into the bytes of a proposal, so each attempt has its own. */
function proposal(data: Uint8Array): Exchange["message"] {
  return (firstId) => {
    const packed = packEntries(EntryKind.sessionCommand, [data]);
    return { kind: "propose", firstId, count: 1, packed, notifyAppended: false };
  };
}
