import { inspect } from "node:util";
import { RaftError, type RaftErrorCode } from "../../../../base/errors/errors.ts";
import { headlineOf } from "../../../../base/errors/thrown.ts";
import { isObject } from "../../../../base/is-object.ts";
import type { QueryOptions } from "../../../../cluster/client/call-options.ts";
import type { Classes } from "../../../../encoding/values/classes.ts";
import { deserialize, serialize } from "../../../../encoding/values/copy.ts";
import { Misuse } from "../../../../encoding/values/refusal.ts";
import type { Catalog } from "../../../../services/object/classes/catalog.ts";
import { describe } from "../../../../services/object/classes/catalog.ts";
import type { ObjectClass } from "../../../../services/object/classes/class-definition.ts";
import type { Description } from "../../../../services/object/classes/description.ts";
import { nameOf, SINGLETON } from "../../../../services/object/common/object-names.ts";
import type { ObjectReadOptions } from "../../../../services/object/executor/call-queue.ts";
import { Executor, type ExecutorOptions, OPEN_MS } from "../../../../services/object/executor/executor.ts";
import { type Channel, StoreClient } from "../../../../services/object/executor/store-client.ts";
import { callBuiltin, stubMaker, type Target } from "../../../../services/object/executor/stubs.ts";
import { RELEASE } from "../../../../services/object/store/protocol.ts";
import type { Completion } from "../../history.ts";
import { countCall } from "../call-counts.ts";
import { Violation } from "../checks/violation.ts";
import type { AnyCall, ObjectOutput } from "../object-workload.ts";
import { describeOutcome, show } from "../solo/describe-step.ts";
import type { Execution, TracedCall } from "./call-checks.ts";
import type { SimChannel } from "./channel.ts";
import { InstanceCheck } from "./instance-check.ts";
import { splitCall } from "./load.ts";
import type { Shared } from "./shared.ts";
import { WatchedRunner } from "./watched-runner.ts";
import { Workers } from "./workers.ts";

/** The errors that faults explain. */
const EXPECTED: readonly RaftErrorCode[] = [
  "ERR_TIMEOUT",
  "ERR_UNKNOWN_OUTCOME",
  "ERR_ABORTED",
  "ERR_SESSION_EXPIRED",
  "ERR_OVERLOADED",
  "ERR_NOT_LEADER",
  "ERR_PEER_DOWN",
];
/** The share of a running method's reads that get no answer in time. */
const LATE_LOOKUPS = 0.2;
const UNLIMITED = Number.POSITIVE_INFINITY;
/** Longer than any run. */
const IDEMPOTENCY_MS = 2 ** 40;

export interface AppOptions {
  readonly id: string;
  readonly catalog: Catalog;
  readonly channel: SimChannel;
  /** Called whenever the app proposes a command. */
  readonly onCommand: () => void;
  /** Called when a handler kills the process. */
  readonly onCrash: () => void;
}

/** A process with the real executor, from its start until it is killed. */
export class App {
  readonly id: string;
  readonly #shared: Shared;
  readonly #options: AppOptions;
  readonly #runner: WatchedRunner;
  readonly #target: Target;
  readonly #traced = new WeakMap<object, TracedCall>();
  readonly #open = new Set<TracedCall>();
  readonly #death = new AbortController();
  #workers: Workers | undefined;
  isOpen = false;
  isDead = false;

  constructor(shared: Shared, options: AppOptions) {
    const { object, plan, scheduler, ledger, onRun } = shared;
    const { id, catalog } = options;
    this.id = id;
    this.#shared = shared;
    this.#options = options;
    const store = new StoreClient(this.#channel(), id, plan.commandBytes);
    const runner = new WatchedRunner({
      catalog,
      argument: object.argument,
      scheduler,
      slow: plan.slow,
      calls: this.#traced,
      onRun,
      cacheBytes: plan.cacheBytes,
      check: new InstanceCheck(object, ledger, id),
      version: () => store.version,
    });
    this.#runner = runner;
    const isAlone = plan.isAlone ? () => true : undefined;
    this.#target = {
      warn: () => {},
      executor: new Executor({
        runner,
        store,
        session: this.#watchedSession(),
        clock: scheduler.clock((event) => this.#deliver(event)),
        timerClasses: [...catalog.keys()],
        maxPendingBytes: UNLIMITED,
        isAlone,
      }),
      descriptions: describe(catalog),
      idempotencyMs: IDEMPOTENCY_MS,
      maxCommandBytes: UNLIMITED,
    };
  }

  /** Whether the app is ready for calls, and has none in flight. */
  get isIdle(): boolean {
    return this.isOpen && this.#open.size === 0;
  }

  /** @returns false if the cluster has not answered in time. */
  async open(): Promise<boolean> {
    this.#shared.scheduler.wake();
    try {
      await this.#target.executor.open();
      if (this.#options.catalog.has(SINGLETON))
        await callBuiltin(this.#target, "create", SINGLETON, { patienceMs: OPEN_MS });
      this.isOpen = true;
      this.#startWorkers();
    } catch (error) {
      this.#expect(error, "opening");
    }
    return this.isOpen;
  }

  /** Stops the app at once. Its pending promises never settle. */
  kill(): void {
    this.isOpen = false;
    this.isDead = true;
    this.#death.abort();
    this.#options.channel.abandon();
    this.#workers?.kill();
    this.#runner.close();
    for (const call of this.#open) this.#end(call, { outcome: "unknown" });
  }

  /** Makes a call and checks its outcome. @returns whether it received its method's result or error. */
  async call({ method: name, args }: AnyCall, options: ObjectReadOptions): Promise<boolean> {
    const { object, scheduler, checks, counts, history } = this.#shared;
    const [className, method] = splitCall(object.catalog, name);
    const { classes: theirs, reads } = object.catalog.get(className) as ObjectClass;
    const description = this.#target.descriptions.get(className) as Description;
    const ours = description.classes;
    scheduler.wake();
    const isRead = reads.includes(method);
    const isLocal = isRead && options.consistency === "local";
    const floor = checks.floorOf(this.id, isLocal);
    const idempotencyKey = options.idempotencyKey ?? undefined;
    const call: TracedCall = { method: name, app: this.id, isRead, idempotencyKey, floor, executions: [] };
    const copies = copy(args, `${name}: arguments`, theirs, ours) as unknown[];
    const id = className === SINGLETON ? "" : checkId(name, copies.shift());
    this.#traced.set(options, call);
    this.#open.add(call);
    // Local reads may be stale, so they are not in the history.
    if (!isLocal) history.begin(call, { method: name, args }, (execution) => outputOf(execution, theirs));
    let output: ObjectOutput;
    try {
      const result = await stubMaker(this.#target, description)(nameOf(className, id), options)[method]?.(...copies);
      output = { result: copy(result, `${method}()`, ours, theirs) };
    } catch (thrown) {
      const outcome = call.executions.at(-1)?.outcome;
      if (!(isObject(outcome) && "thrown" in outcome && Object.is(outcome.thrown, thrown))) {
        this.#expect(thrown, `${method}()`);
        this.#end(call, { outcome: (thrown as RaftError).outcome === "not-applied" ? "failed" : "unknown" });
        return false;
      }
      output = { thrown };
    }
    const ending = "thrown" in output ? { threw: headlineOf(output.thrown) } : { output: output.result };
    countCall(counts[isRead ? "queries" : "commands"], ending.threw);
    const { chronicle, queue } = scheduler.world;
    chronicle?.note(
      undefined,
      queue.now,
      `app ${this.id}: ${name}(${args.map(show).join(", ")})${describeOutcome(ending)}`,
    );
    this.#end(call, { outcome: "ok", output });
    return true;
  }

  /** Retries a task that has failed permanently, as an operator does. */
  retryTask(object: string, key: string): void {
    this.#shared.scheduler.wake();
    callBuiltin(this.#target, "retry task", object, {}, [key]).catch((error) => this.#expect(error, "retryTask()"));
  }

  /** Compares the instances of an idle app with the stored rows. @throws Violation */
  compare(): void {
    this.#runner.compare(this.#shared.ledger.objects());
  }

  #startWorkers(): void {
    const { id, channel, onCrash: crash } = this.#options;
    const { executor, descriptions } = this.#target;
    const refresh = () => executor.refresh();
    const directLeases = () => executor.directLeases;
    const { session } = channel;
    this.#workers = new Workers(this.#shared, { id, session, descriptions, refresh, directLeases, crash });
  }

  #end(call: TracedCall, completion: Completion<ObjectOutput>): void {
    const { scheduler, checks, history } = this.#shared;
    // The signal of a call may still reject it after its app was killed.
    if (!this.#open.delete(call)) return;
    scheduler.world.hash.addText(`${call.app} ${call.method} ${completion.outcome}`);
    scheduler.check(() => checks.ended(call, completion.outcome));
    history.end(call, completion);
  }

  #expect(error: unknown, during: string): void {
    if (error instanceof RaftError && EXPECTED.includes(error.code)) return;
    this.#shared.scheduler.report(new Violation("no crash of the code", `${this.id}: ${during}: ${inspect(error)}`));
  }

  #channel(): Channel {
    const { channel, onCommand } = this.#options;
    const { scheduler, ledger } = this.#shared;
    return {
      read: (query, options) => channel.read(query, options),
      // No virtual time can pass while a method runs.
      readNow: (query) => (scheduler.draw.chance(LATE_LOOKUPS) ? undefined : ledger.answer(query)),
      propose: (command, options) => {
        if (command[0] !== RELEASE) this.#runner.committing(command[2] as string);
        onCommand();
        return channel.propose(command, options);
      },
    };
  }

  /** For the long poll, which is in flight beside the executor's request. */
  #watchedSession(): ExecutorOptions["session"] {
    const { session } = this.#options.channel;
    return {
      clock: this.#shared.scheduler.clock((event) => this.#deliver(event)),
      read: <Answer>(query: unknown, options: QueryOptions = {}) =>
        new Promise<{ answer: Answer; index: number }>((resolve, reject) => {
          const answered = (answer: Answer, index: number) => this.#deliver(() => resolve({ answer, index }));
          const failed = (error: RaftError) => this.#deliver(() => reject(error));
          // The executor of a simulated app is never stopped, so its own signal is not needed.
          session.submitQuery(query, { ...options, signal: this.#death.signal }, answered, failed);
        }),
    };
  }

  #deliver(event: () => void): void {
    if (this.isDead) return;
    this.#shared.scheduler.wake();
    event();
  }
}

function checkId(call: string, id: unknown): string {
  if (typeof id === "string" && id !== "") return id;
  throw new Misuse(`simulation.calls["${call}"]: expected an id before the arguments, got ${inspect(id)}`);
}

/** The output of an execution, whether or not its caller received it. */
function outputOf({ outcome }: Execution, classes: Classes): ObjectOutput {
  if (!isObject(outcome)) return { result: outcome };
  return "thrown" in outcome ? outcome : { result: deserialize(outcome.serialized, classes) };
}

/** Copies a value from one copy of the class's module to another, which has other prototypes. */
function copy(value: unknown, name: string, from: Classes, to: Classes): unknown {
  return deserialize(serialize(value, name, from), to);
}
