import { inspectShort } from "../../../testing/inspect-short.ts";
import type { KvClerk } from "../../../testing/lab-service.ts";
import type { ServiceHappening } from "../events.ts";
import { Failure } from "../failure.ts";
import type { Actor, Sandbox } from "../sandbox.ts";
import { jsonOf } from "./json.ts";
import { callOf, failureOf, type Input, momentOf, nameOf, type Operation, quoted } from "./operation.ts";
import { RULES } from "./rules.ts";
import { type ClassesFor, guardOf, type Servers } from "./servers.ts";

/** The least time that a message takes. */
export const HOP_MS = 0.25;
/** The calls of a clerk that keeps retrying take up to this much longer, which bounds the cost of a loop without pauses. */
const MAX_CONGESTION_MS = 10;
/** How long a call takes to fail when its server is down. */
const REFUSAL_MS = 20;

/** What the network does to a call. Times are in milliseconds. */
export interface Trip {
  /** How long the request takes. Undefined if it is lost. */
  readonly requestMs: number | undefined;
  /** How long the reply takes, or the news of its loss. */
  readonly replyMs: number;
  readonly losesReply?: boolean;
  /** The call fails after this time, whatever becomes of its request. */
  readonly failureMs?: number;
}

interface Running {
  readonly id: number;
  readonly actor: Actor;
  clerk?: KvClerk;
  /** Its latest one. */
  operation?: Operation;
  /** How many of its calls have no answer yet. */
  inFlight: number;
  /** When the last of its timers is due. */
  wakesAt: number;
}

/** The student's clerks, their calls of the servers, and the history of their operations. */
export class Clerks {
  readonly history: Operation[] = [];
  /** The operations that have not ended, the oldest first. */
  readonly open = new Set<Operation>();
  readonly totals = { rpcs: 0, bytes: 0 };
  readonly #sandbox: Sandbox;
  readonly #classesFor: ClassesFor;
  readonly #servers: Servers;
  readonly #route: (clerk: number, server: number) => Trip;
  readonly #running = new Map<number, Running>();

  constructor(
    sandbox: Sandbox,
    classesFor: ClassesFor,
    servers: Servers,
    route: (clerk: number, server: number) => Trip,
  ) {
    this.#sandbox = sandbox;
    this.#classesFor = classesFor;
    this.#servers = servers;
    this.#route = route;
  }

  /**
   * Runs an operation on the clerk with this id, which is constructed at its first. The clerk must be idle.
   * @returns the result of a get, and "" otherwise. It never settles if the run fails.
   */
  async perform(id: number, input: Input): Promise<string> {
    const sandbox = this.#sandbox;
    const self = this.#running.get(id) ?? (await this.#create(id));
    const committed = this.#servers.log.length;
    const number = this.history.length;
    const operation: Operation = { ...input, number, clerk: id, began: momentOf(sandbox), calls: 0 };
    this.history.push(operation);
    this.open.add(operation);
    self.operation = operation;
    const about = { kind: "service", clerk: id, operation: number } as const;
    sandbox.record({ ...about, step: "begin", text: callOf(input), value: input.value });
    return new Promise((resolve) => {
      void sandbox.enter(self.actor, `${input.op}()`, async () => {
        try {
          const { clerk } = self;
          const result: unknown = await (input.op === "get"
            ? clerk?.get(input.key)
            : clerk?.[input.op](input.key, input.value));
          if (sandbox.isOver) return;
          operation.ended = momentOf(sandbox);
          operation.sawCommit = this.#servers.log.length > committed;
          this.open.delete(operation);
          if (input.op === "get") operation.output = stringOf(result, operation);
          const { output } = operation;
          sandbox.record({
            ...about,
            step: "end",
            text: `${callOf(input)} returns${output === undefined ? "" : ` ${quoted(output)}`}`,
          });
          resolve(output ?? "");
        } catch (thrown) {
          sandbox.threw(self.actor.owner, thrown);
        }
      });
    });
  }

  /** Whether nothing can wake the clerk any more: it has no call in flight, and no timer. */
  isIdle(id: number): boolean {
    const self = this.#running.get(id);
    return self?.inFlight === 0 && self.wakesAt < this.#sandbox.now;
  }

  async #create(id: number): Promise<Running> {
    const sandbox = this.#sandbox;
    const actor = sandbox.spawn({ subject: `Clerk ${id}`, file: "kv" });
    const self: Running = { id, actor, inFlight: 0, wakesAt: 0 };
    this.#running.set(id, self);
    actor.log = (text) =>
      sandbox.record({ kind: "service", step: "log", clerk: id, operation: self.operation?.number, text });
    const { after } = actor;
    actor.after = (ms, task) => {
      self.wakesAt = Math.max(self.wakesAt, sandbox.now + ms);
      return after(ms, task);
    };
    const { Clerk } = await this.#classesFor(actor);
    const guard = guardOf(sandbox, actor);
    const call = (server: number, request: unknown) => {
      actor.spend();
      return guard("call()", () => this.#call(self, server, request)) ?? new Promise(() => {});
    };
    sandbox.enter(actor, "its constructor", () => {
      const clerk = new Clerk({ id, servers: sandbox.peers, call });
      const missing = (["get", "put", "append"] as const).find((name) => typeof clerk[name] !== "function");
      if (missing !== undefined) throw new Failure(`The class Clerk has no method ${missing}().`, actor.owner);
      self.clerk = clerk;
    });
    return self;
  }

  #call(self: Running, server: number, request: unknown): Promise<unknown> {
    const { id, actor, operation } = self;
    const [sandbox, servers] = [this.#sandbox, this.#servers];
    if (!Number.isInteger(server) || server < 0 || server >= sandbox.peers) {
      const wanted = `a server from 0 to ${sandbox.peers - 1}`;
      throw new Failure(`Clerk ${id} passed ${inspectShort(server)} to call(), which takes ${wanted}.`, actor.owner);
    }
    const json = jsonOf(request, actor.owner, "a request");
    const exchange = ++this.totals.rpcs;
    const record = (step: ServiceHappening["step"], text: string) =>
      sandbox.record({ kind: "service", step, clerk: id, operation: operation?.number, peer: server, exchange, text });
    record("request", json);
    this.totals.bytes += json.length;
    const retries = operation === undefined ? 0 : ++operation.calls - 2 * sandbox.peers;
    const congestionMs = Math.min(MAX_CONGESTION_MS, Math.max(0, retries));
    const { requestMs, replyMs, losesReply, failureMs } = this.#route(id, server);

    return new Promise((resolve) => {
      let isAnswered = false;
      self.inFlight++;
      const answer = (ms: number, reply?: Operation["reply"]) =>
        sandbox.after(ms, () => {
          if (isAnswered) return;
          isAnswered = true;
          self.inFlight--;
          record("answer", reply?.text ?? "");
          if (reply !== undefined && operation !== undefined && operation.ended === undefined) operation.reply = reply;
          const value = reply === undefined || reply.text === "undefined" ? undefined : JSON.parse(reply.text);
          sandbox.enter(actor, "the code that awaits call()", () => resolve(value));
        });
      const onReply = (text = "undefined") => {
        record("reply", text);
        this.totals.bytes += text.length;
        if (failureMs !== undefined) return;
        answer(replyMs, losesReply ? undefined : { server, text, applied: servers.progressOf(server).applied });
      };
      if (failureMs !== undefined) answer(failureMs + congestionMs);
      if (requestMs === undefined) return;
      sandbox.after(requestMs + congestionMs, () => {
        if (servers.isUp(server)) record("arrival", json);
        servers.handle(server, json, onReply, () => answer(REFUSAL_MS));
      });
    });
  }
}

/** @throws Failure unless the result of a get is a string. */
function stringOf(result: unknown, get: Operation): string {
  if (typeof result === "string") return result;
  throw failureOf(RULES.values, [`${nameOf(get)} returned ${inspectShort(result)}, which is not a string.`], [get]);
}
