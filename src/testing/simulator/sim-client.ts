import { packQueries } from "../../actors/peer/queries.ts";
import type { ChannelReply, ChannelRequest, Consistency } from "../../actors/shared/protocol.ts";
import { decodeResults, pack } from "../../machine/codec.ts";
import { packOpenSession, packSessionCommand } from "../../machine/sessions.ts";
import { EntryKind, packEntries, wholeOf } from "../../raft/entry.ts";
import type { History, Invocation } from "../history.ts";
import { Violation } from "./checks/violation.ts";
import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { Plan } from "./plan.ts";
import type { NextStep, Step } from "./workload.ts";

/**
 * How often queries have each consistency, relative to the others. Local ones are not in the history: they may be
 * stale.
 */
const CONSISTENCY_WEIGHTS = { linearizable: 6, lease: 3, local: 1 } as const;

/** How long a client waits after a refusal. The time doubles with each refusal in a row. */
const MIN_PAUSE_MS = 5;
const MAX_PAUSE_MS = 200;

/** The number of the client that sends probes: queries and commands to a particular peer, outside the history. */
const PROBER = 1_000;

/** What all clients share. */
export interface ClientsOptions {
  readonly plan: Plan;
  readonly queue: EventQueue;
  readonly draw: Draw;
  readonly next: NextStep;
  readonly history: History<unknown, unknown>;
  /** Sends a request to a peer. It is lost if the peer is down when it arrives. */
  readonly send: (client: number, to: number, request: ChannelRequest) => void;
  readonly report: (violation: unknown) => void;
  /** The peers that still consider themselves leader though another leads in a later term. */
  readonly staleLeaders: () => readonly number[];
}

interface Call {
  readonly step: Step;
  readonly invocation: Invocation | undefined;
  /** The number of the first attempt; further attempts have the numbers after it. An answer to any of them counts. */
  readonly firstId: number;
  /** The value of `Clients.reflected` when the call began. The call must reflect this entry. */
  readonly floor: number;
  readonly consistency: Consistency;
  readonly deadline: number;
  /** The number of the command in the client's session; 0 for a query. */
  readonly sequence: number;
  attempts: number;
}

/** All clients, and what they know together. */
export class Clients {
  readonly #options: ClientsOptions;
  /** The peer that a client was last told is the leader. */
  leader = 0;
  /**
   * The latest entry that any finished operation reflects. Operations that begin later must reflect it too:
   * linearizability demands this real-time order.
   */
  reflected = 0;
  completed = 0;
  /** Until this time clients begin only queries. */
  onlyQueriesUntil = 0;
  /** The value of `reflected` when each unanswered probe was sent. */
  readonly #probes = new Map<number, number>();
  #nextProbe = 1;
  #nextUnrecorded = 1;
  #count = 0;
  #isStopped = false;
  readonly #clients: Client[];
  /** The receivers of attached clients, whose numbers follow that of the prober. */
  readonly #attached: ((reply: ChannelReply) => void)[] = [];

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#clients = Array.from({ length: options.plan.clients }, (_, at) => new Client(at + 1, options, this));
  }

  start(): void {
    for (const client of this.#clients) client.scheduleNext();
  }

  /** Adds a client that sends its own requests. @returns its number. */
  attach(receive: (reply: ChannelReply) => void): number {
    return PROBER + this.#attached.push(receive);
  }

  /** Lets clients begin no new operations. Those under way go on. */
  stop(): void {
    this.#isStopped = true;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /**
   * Sends commands outside any session and history.
   * @param bytes the least size of each, if the workload has commands of any size.
   * @param together whether all go in one message.
   */
  sendUnrecorded(count: number, bytes: number, together: boolean): void {
    const { next, draw, send, plan } = this.#options;
    const commands = Array.from({ length: count }, () => pack(next(draw, { bytes }, this.nextCount()).command));
    for (const data of together ? [commands] : commands.map((command) => [command])) {
      const packed = packEntries(EntryKind.command, data);
      // All peers get them. If a former leader is cut off, its log so diverges from that of the new one.
      for (let to = 0; to < plan.peers; to++) {
        const firstId = this.#nextUnrecorded;
        this.#nextUnrecorded += data.length;
        send(0, to, { kind: "propose", firstId, count: data.length, packed: packed.slice(), notifyAppended: false });
      }
    }
  }

  /** Notes that an operation has finished that reflects this entry, and probes peers that may not know the entry. */
  finished(index: number): void {
    this.completed++;
    this.reflected = Math.max(this.reflected, index);
    for (const to of this.#options.staleLeaders()) this.probe(to);
  }

  /** Sends queries to a peer. If it answers them, the answers must reflect everything that has finished by now. */
  probe(to: number): void {
    const { next, draw, send } = this.#options;
    const { query } = next(draw, "query", 0);
    if (query === undefined) return;
    for (const consistency of ["lease", "linearizable"] as const) {
      const firstId = this.#nextProbe++;
      this.#probes.set(firstId, this.reflected);
      send(PROBER, to, {
        kind: "query",
        firstId,
        count: 1,
        packed: packQueries([wholeOf(pack(query))]),
        consistency,
        minIndex: 0,
      });
    }
  }

  /** Sends a command to a peer, which appends it if it leads. */
  proposeTo(to: number): void {
    const { next, draw, send } = this.#options;
    const packed = packEntries(EntryKind.command, [pack(next(draw, { bytes: 1 }, this.nextCount()).command)]);
    send(PROBER, to, { kind: "propose", firstId: this.#nextProbe++, count: 1, packed, notifyAppended: false });
  }

  receive(client: number, replies: readonly ChannelReply[]): void {
    if (client === PROBER) for (const reply of replies) this.#checkProbe(reply);
    if (client > PROBER) for (const reply of replies) this.#attached[client - PROBER - 1]?.(reply);
    const receiver = this.#clients[client - 1];
    for (const reply of replies) receiver?.receive(reply);
  }

  #checkProbe(reply: ChannelReply): void {
    if (reply.kind === "results") this.finished(reply.index);
    const id = reply.kind === "answers" || reply.kind === "refused" ? reply.firstId : 0;
    const floor = this.#probes.get(id) ?? 0;
    this.#probes.delete(id);
    if (reply.kind !== "answers" || reply.index >= floor) return;
    const message = `a peer answers a query with the state at entry ${reply.index}; a client had seen entry ${floor} before`;
    const violation = new Violation("real-time order", message);
    this.#options.report(violation);
    throw violation;
  }

  nextCount(): number {
    return ++this.#count;
  }
}

/** One client. It has one operation at a time, in a session, and sends it again until it is answered or given up. */
class Client {
  readonly #id: number;
  readonly #options: ClientsOptions;
  /** What all clients know together. */
  readonly #shared: Clients;
  /** How long the client waits for an answer. The time doubles with each attempt, so that slow peers can catch up. */
  #patienceMs: number;
  /** How long the client waits after the next refusal. */
  #pauseMs = MIN_PAUSE_MS;
  #leader = 0;
  #nextId = 1;
  #session: { readonly id: number; readonly owner: number; sequence: number } | undefined;
  #call: Call | undefined;
  /** The number of the last request to open a session, whose answer counts; 0 if the client is not opening one. */
  #openingId = 0;

  constructor(id: number, options: ClientsOptions, shared: Clients) {
    this.#id = id;
    this.#options = options;
    this.#shared = shared;
    this.#patienceMs = options.plan.retryMs;
  }

  /** Begins the next operation after a while. */
  scheduleNext(): void {
    const { queue, draw, plan } = this.#options;
    const gapMs = (1_000 * plan.clients) / plan.commandsPerSecond;
    queue.add(queue.now + draw.between([0, 2 * gapMs]), () => this.#beginOperation());
  }

  receive(reply: ChannelReply): void {
    switch (reply.kind) {
      case "results":
        this.#settle(reply.firstId, reply.index, reply.results);
        break;
      case "answers":
        this.#settle(reply.firstId, reply.index, reply.answers);
        break;
      case "refused": {
        const call = this.#call;
        const { leader, code } = reply.error;
        if (leader !== undefined) this.#shared.leader = Number(leader.slice(1)) - 1;
        if (code === "ERR_UNKNOWN_OUTCOME") break;
        // The refused attempt will not take effect, so the next one follows soon.
        const isLatest = call !== undefined ? reply.firstId === call.firstId + call.attempts - 1 : false;
        if (isLatest || (call === undefined && this.#openingId > 0)) {
          this.#scheduleAttempt(this.#pauseMs, false);
          this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS);
        }
        break;
      }
      case "appended":
      case "leader":
      case "applied":
      case "trace":
        break;
      default:
        reply satisfies never;
    }
  }

  #beginOperation(): void {
    if (this.#shared.isStopped) return;
    if (this.#session === undefined) {
      this.#openSession();
      return;
    }
    const { plan, draw, next, history, queue } = this.#options;
    const isQuery = draw.chance(plan.queries) || queue.now < this.#shared.onlyQueriesUntil;
    const step = next(draw, isQuery ? "query" : "command", this.#shared.nextCount());
    const consistency = draw.weighted(CONSISTENCY_WEIGHTS);
    const isJudged = step.input !== undefined && (step.query === undefined || consistency !== "local");
    this.#call = {
      step,
      consistency,
      firstId: this.#nextId,
      floor: this.#shared.reflected,
      attempts: 0,
      deadline: queue.now + plan.giveUpMs,
      invocation: isJudged ? history.invoke(this.#id, step.input) : undefined,
      sequence: step.query === undefined ? ++this.#session.sequence : 0,
    };
    this.#attempt();
  }

  #openSession(): void {
    this.#openingId = this.#nextId;
    const { draw } = this.#options;
    this.#session = undefined;
    this.#propose(packOpenSession(this.#owner(), 3_600_000));
    this.#scheduleAttempt(this.#patienceMs * draw.between([0.5, 1.5]), true);
  }

  /** The owner of the session that is being opened. Each request opens a session with an owner of its own. */
  #owner(): number {
    return this.#id * 1_000_003 + this.#openingId;
  }

  /** Makes the next attempt after a while, unless another was made or the call has ended by then. */
  #scheduleAttempt(delayMs: number, isUnanswered: boolean): void {
    const { queue } = this.#options;
    const id = this.#nextId;
    queue.add(queue.now + delayMs, () => {
      if (this.#nextId !== id) return;
      if (isUnanswered) this.#patienceMs = Math.min(2 * this.#patienceMs, this.#options.plan.giveUpMs / 2);
      if (this.#call !== undefined) this.#attempt();
      else if (this.#openingId > 0) this.#openSession();
    });
  }

  #attempt(): void {
    const { queue, draw } = this.#options;
    const call = this.#call;
    if (call === undefined) return;
    if (queue.now > call.deadline) {
      this.#giveUp(call);
      return;
    }
    call.attempts++;
    const { step, consistency, floor } = call;
    if (step.query === undefined) this.#proposeCall(call);
    else {
      const packed = packQueries([wholeOf(pack(step.query))]);
      const minIndex = consistency === "local" ? floor : 0;
      this.#send({ kind: "query", firstId: this.#nextId++, count: 1, packed, consistency, minIndex });
    }
    this.#scheduleAttempt(this.#patienceMs * draw.between([0.5, 1.5]), true);
  }

  #proposeCall({ step, sequence }: Call): void {
    const session = this.#session;
    if (session === undefined) return;
    const { id, owner } = session;
    const header = { session: id, sequence, acknowledged: sequence, owner };
    this.#propose(packSessionCommand(header, pack(step.command)));
  }

  #propose(data: Uint8Array): void {
    const packed = packEntries(EntryKind.sessionCommand, [data]);
    this.#send({ kind: "propose", firstId: this.#nextId++, count: 1, packed, notifyAppended: false });
  }

  #send(request: ChannelRequest): void {
    const { draw, plan, send } = this.#options;
    // Half of the time a client keeps to the leader it knows, and so learns late that another leads.
    if (draw.chance(0.5)) this.#leader = this.#shared.leader;
    const to = draw.chance(0.8) ? this.#leader : draw.integer(0, plan.peers - 1);
    send(this.#id, to, request);
  }

  #settle(id: number, index: number, results: Uint8Array): void {
    const [applied] = decodeResults(results);
    const call = this.#call;
    if (applied === undefined) return;
    if (call === undefined) {
      if (this.#openingId === 0 || id < this.#openingId || applied.threw !== undefined) return;
      this.#session = { id: applied.result as number, owner: this.#owner(), sequence: 0 };
      this.#openingId = 0;
      this.#patienceMs = this.#options.plan.retryMs;
      this.#shared.reflected = Math.max(this.#shared.reflected, index);
      this.scheduleNext();
      return;
    }
    if (id < call.firstId) return;
    const refusal = applied.threw?.refusal;
    // The session refuses the command, so its outcome is unknown. The client opens another session.
    if (refusal !== undefined) {
      this.#giveUp(call);
      return;
    }
    this.#checkOrder(call, index);
    this.#shared.finished(index);
    if (call.invocation !== undefined) {
      const { result, threw } = applied;
      this.#options.history.complete(
        call.invocation,
        threw ? { outcome: "unknown" } : { outcome: "ok", output: result },
      );
    }
    this.#end();
  }

  /**
   * Checks that a command comes after every entry that finished before it began, and that a query reflects all of
   * these.
   */
  #checkOrder({ floor, step, consistency }: Call, index: number): void {
    if (step.query === undefined ? index > floor : index >= floor) return;
    const what = step.query === undefined ? "a command" : `a ${consistency} query`;
    const violation = new Violation(
      "real-time order",
      `client ${this.#id}: ${what} reflects entry ${index}, and began when another had seen entry ${floor}`,
    );
    this.#options.report(violation);
    throw violation;
  }

  #giveUp(call: Call): void {
    if (call.invocation !== undefined) this.#options.history.complete(call.invocation, { outcome: "unknown" });
    // The command may still be applied, so its number must not be used again. The client opens another session.
    if (call.step.query === undefined) this.#session = undefined;
    this.#end();
  }

  #end(): void {
    this.#call = undefined;
    this.#pauseMs = MIN_PAUSE_MS;
    this.#patienceMs = this.#options.plan.retryMs;
    this.#nextId++;
    this.scheduleNext();
  }
}
