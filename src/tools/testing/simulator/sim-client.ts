import { invariant, type RaftError } from "../../../base/errors/errors.ts";
import { headlineOf } from "../../../base/errors/thrown.ts";
import type { ChannelReply, ChannelRequest } from "../../../cluster/client/protocol.ts";
import type { Session } from "../../../cluster/client/session.ts";
import { packQueries } from "../../../cluster/replica/queries.ts";
import { pack } from "../../../machine/codec/codec.ts";
import { EntryKind, packEntries, wholeOf } from "../../../raft/entry.ts";
import type { Completion, History } from "../history.ts";
import { countCall, noCalls } from "./call-counts.ts";
import { type CheckName, Violation } from "./checks/violation.ts";
import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { Plan } from "./plan.ts";
import type { AppOptions, SimApp } from "./sim-app.ts";
import type { NextStep } from "./workload.ts";

/**
 * How often queries have each consistency, relative to the others. Local ones are not in the history: they may be
 * stale.
 */
const CONSISTENCY_WEIGHTS = { linearizable: 6, lease: 3, local: 1 } as const;

/** The share of queries that go to one random peer, which may be a follower or a deposed leader. */
const PINNED_QUERIES = 0.4;
/** The longest `retryMs` of an app that loses calls. With more, its timeouts would look like a stalled cluster. */
const LOSSY_RETRY_MS = 100;

/** The number of the client that sends probes: queries and commands to a particular peer, outside the history. */
export const PROBER = 1_000;

/** The options that all clients share. */
export interface ClientsOptions {
  readonly plan: Plan;
  readonly queue: EventQueue;
  readonly draw: Draw;
  readonly next: NextStep;
  readonly history: History<unknown, unknown>;
  /** Sends a request to a peer. It is lost if the peer is down when it arrives. */
  readonly send: (client: number, to: number, request: ChannelRequest) => void;
  readonly startApp: (options: AppOptions) => SimApp;
  readonly report: (violation: unknown) => void;
  /** The peers that still consider themselves leader though another leads in a later term. */
  readonly staleLeaders: () => readonly number[];
}

/** All clients, and their shared state. */
export class Clients {
  readonly #options: ClientsOptions;
  /**
   * The latest entry that any finished operation reflects. Operations that begin later must reflect it too:
   * linearizability demands this real-time order.
   */
  reflected = 0;
  /** The calls since the clients last started. */
  counts = noCalls();
  /** Until this time clients begin only queries. */
  onlyQueriesUntil = 0;
  /** The value of `reflected` when each unanswered probe was sent. */
  readonly #probes = new Map<number, number>();
  #nextProbe = 1;
  #nextUnrecorded = 1;
  #count = 0;
  #isStopped = false;
  /** The current workload. Undefined while the clients are suspended. */
  #next: NextStep | undefined;
  #apps: SimApp[] = [];

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#next = options.next;
  }

  /** Starts the clients. Some share an app, so that a session has several commands in flight. */
  start(next = this.#options.next): void {
    const { plan, draw, startApp } = this.#options;
    this.#next = next;
    this.#apps = Array.from({ length: draw.integer(1, plan.clients) }, () => {
      const drop = draw.pick([0, 0, 0, 0.02, 0.2]);
      const retryMs = drop > 0 ? Math.min(plan.retryMs, LOSSY_RETRY_MS) : plan.retryMs;
      return startApp({ draw, retryMs, drop, stalls: draw.pick([0, 0.02, 0.1]) });
    });
    for (let at = 0; at < plan.clients; at++) {
      const { session } = this.#apps[at % this.#apps.length] as SimApp;
      new Client(at + 1, session, { ...this.#options, next }, this).scheduleNext();
    }
  }

  /** Ends the apps and their calls in flight, so that nothing is resent. No call is made until {@link resume}. */
  suspend(): void {
    this.#next = undefined;
    for (const app of this.#apps.splice(0)) app.kill();
  }

  /** Starts new apps, with another workload. */
  resume(next: NextStep): void {
    this.counts = noCalls();
    this.start(next);
  }

  /** Whether the clients of this workload may begin operations. */
  mayBegin(next: NextStep): boolean {
    return !this.#isStopped && next === this.#next;
  }

  /** Stops clients from starting new operations. Those in flight continue. */
  stop(): void {
    this.#isStopped = true;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /**
   * Sends commands outside any session and history.
   * @param bytes the minimum size of each, if the workload has commands of any size.
   * @param together whether all go in one message.
   */
  sendUnrecorded(count: number, bytes: number, together: boolean): void {
    const { draw, send, plan } = this.#options;
    const next = this.#next;
    if (next === undefined) return;
    const commands = Array.from({ length: count }, () => pack(next(draw, { bytes }, this.nextCount()).command));
    for (const data of together ? [commands] : commands.map((command) => [command])) {
      const packed = packEntries(EntryKind.command, data);
      // All peers receive them, so that the log of a partitioned former leader diverges from the new leader's.
      for (let to = 0; to < plan.peers; to++) {
        const firstId = this.#nextUnrecorded;
        this.#nextUnrecorded += data.length;
        send(0, to, { kind: "propose", firstId, count: data.length, packed: packed.slice(), notifyAppended: false });
      }
    }
  }

  /** Makes one call outside the history. `onAnswer` is not called if it times out. */
  callOnce(session: Session, kind: "command" | "query", timeoutMs: number, onAnswer: () => void): void {
    const { draw } = this.#options;
    const next = this.#next;
    invariant(next !== undefined, () => "a call is made while the clients are suspended");
    const { command, query } = next(draw, kind === "query" ? kind : { bytes: 1 }, this.nextCount());
    const onError = ({ code }: RaftError) => code === "ERR_MACHINE_THREW" && onAnswer();
    if (query === undefined) session.submit(command, { timeoutMs }, onAnswer, onError);
    else session.submitQuery(query, { timeoutMs }, onAnswer, onError);
  }

  /** Records that a finished operation reflects this entry, and probes peers that may lack the entry. */
  finished(index: number): void {
    this.reflected = Math.max(this.reflected, index);
    for (const to of this.#options.staleLeaders()) this.probe(to);
  }

  /** Sends queries to a peer. If it answers them, the answers must reflect everything that has finished by now. */
  probe(to: number): void {
    const { draw, send } = this.#options;
    const query = this.#next?.(draw, "query", 0).query;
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
    const { draw, send } = this.#options;
    const next = this.#next;
    if (next === undefined) return;
    const packed = packEntries(EntryKind.command, [pack(next(draw, { bytes: 1 }, this.nextCount()).command)]);
    send(PROBER, to, { kind: "propose", firstId: this.#nextProbe++, count: 1, packed, notifyAppended: false });
  }

  /** Checks the reply to a probe. */
  receive(reply: ChannelReply): void {
    if (reply.kind === "results") this.finished(reply.index);
    const id = reply.kind === "answers" || reply.kind === "refused" ? reply.firstId : 0;
    const floor = this.#probes.get(id) ?? 0;
    this.#probes.delete(id);
    if (reply.kind !== "answers" || reply.index >= floor) return;
    const message = `a peer answers a query with the state at entry ${reply.index}; a client had seen entry ${floor} before`;
    this.violate("real-time order", message);
  }

  violate(check: CheckName, message: string): never {
    const violation = new Violation(check, message);
    this.#options.report(violation);
    throw violation;
  }

  nextCount(): number {
    return ++this.#count;
  }
}

/** One client. It has one operation at a time, in the session of its app, which other clients may share. */
class Client {
  readonly #id: number;
  readonly #session: Session;
  readonly #options: ClientsOptions;
  readonly #shared: Clients;

  constructor(id: number, session: Session, options: ClientsOptions, shared: Clients) {
    this.#id = id;
    this.#session = session;
    this.#options = options;
    this.#shared = shared;
  }

  /** Schedules the next operation after a delay. */
  scheduleNext(): void {
    const { queue, draw, plan } = this.#options;
    const gapMs = (1_000 * plan.clients) / plan.commandsPerSecond;
    queue.add(queue.now + draw.between([0, 2 * gapMs]), () => this.#begin());
  }

  #begin(): void {
    const { plan, draw, next, history, queue } = this.#options;
    if (!this.#shared.mayBegin(next)) return;
    const idle = plan.idle.find(([from, until]) => from <= queue.now && queue.now < until);
    if (idle !== undefined) {
      queue.add(idle[1], () => this.scheduleNext());
      return;
    }
    const isQuery = draw.chance(plan.queries) || queue.now < this.#shared.onlyQueriesUntil;
    const { command, query, input, onResult } = next(draw, isQuery ? "query" : "command", this.#shared.nextCount());
    const consistency = draw.weighted(CONSISTENCY_WEIGHTS);
    const isJudged = input !== undefined && (query === undefined || consistency !== "local");
    const invocation = isJudged ? history.invoke(this.#id, input) : undefined;
    const floor = this.#shared.reflected;
    const counts = this.#shared.counts[query === undefined ? "commands" : "queries"];
    const end = (completion: Completion<unknown>) => {
      if (invocation !== undefined) history.complete(invocation, completion);
      this.scheduleNext();
    };
    const succeed = (output: unknown, index: number) => {
      if (query === undefined) this.#checkOrder("a command", index, floor, index > floor);
      else this.#checkOrder(`a ${consistency} query`, index, floor, index >= floor);
      countCall(counts);
      onResult?.(output);
      this.#shared.finished(index);
      end({ outcome: "ok", output });
    };
    const fail = ({ outcome, code, message, cause }: RaftError) => {
      if (code === "ERR_SESSION_CONFLICT") this.#shared.violate("replies are true", `client ${this.#id}: ${message}`);
      if (code === "ERR_MACHINE_THREW") countCall(counts, headlineOf(cause));
      end({ outcome: outcome === "not-applied" ? "failed" : "unknown" });
    };
    const timeoutMs = plan.giveUpMs;
    if (query === undefined) {
      this.#session.submit(command, { timeoutMs }, ({ result, index }) => succeed(result, index), fail);
      return;
    }
    const route = draw.chance(PINNED_QUERIES) && { via: [`p${draw.integer(1, plan.peers)}`], timeoutMs: plan.retryMs };
    const minIndex = consistency === "local" ? floor : 0;
    this.#session.submitQuery(query, { timeoutMs, consistency, minIndex, ...route }, succeed, fail);
  }

  /** A command must follow every entry that finished before it began, and a query must reflect all of these. */
  #checkOrder(what: string, index: number, floor: number, isInOrder: boolean): void {
    if (isInOrder) return;
    const message = `client ${this.#id}: ${what} reflects entry ${index}, and began when another had seen entry ${floor}`;
    this.#shared.violate("real-time order", message);
  }
}
