import { types } from "node:util";
import { RaftError } from "../../base/errors.ts";
import type { Method, ObjectClass } from "../object-class.ts";
import { perThread } from "../per-thread.ts";
import { ObjectState } from "../state/object-state.ts";
import type { RowSource } from "../state/rows.ts";
import { forEachLine, type Lines } from "../store/protocol.ts";
import { deserialize, serialize } from "../values/copy.ts";
import { isObject } from "../values/format.ts";
import { Misuse } from "../values/refusal.ts";
import type { Batch, Invocation, Outcome, Runner } from "./runner.ts";

/** The limits of a batch: characters of changes and events, number of events, and running time. */
const BATCH_LENGTH = 256 << 10;
const BATCH_EVENTS = 1_024;
const BATCH_MS = 20;

const SYNCHRONOUS =
  "a method must finish its work before it returns: await in the app, and pass the result to the method";

const NEWER = "deploy that version or a later one, or restore a backup from before the migration";

/** The options of an {@link InstanceRunner}. */
export interface InstanceRunnerOptions {
  readonly class: ObjectClass;
  /** The constructor gets a copy. */
  readonly argument: unknown;
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** Runs the user's code for the call at this position in the batch; -1 stands for the constructor and `migrate`. */
  readonly enter?: <Result>(position: number, code: () => Result) => Result;
}

/** Runs methods on an instance in this thread. */
export class InstanceRunner implements Runner {
  readonly #options: InstanceRunnerOptions;
  readonly #class: ObjectClass;
  readonly #thread = perThread();
  #state: ObjectState | undefined;
  /** The fields and the events that the constructor has produced. */
  #initial: { readonly fields: PropertyDescriptorMap; readonly events: readonly string[] } | undefined;
  /** Whether the sealed batch has run `migrate`, which may have changed the initial fields. */
  #hasMigrated = false;
  #events: string[] = [];
  #eventLength = 0;

  constructor(options: InstanceRunnerOptions) {
    this.#options = options;
    this.#class = options.class;
  }

  get isLoaded(): boolean {
    return this.#state?.isSound === true;
  }

  load(rows: readonly Lines[], mayRepeat: boolean): void {
    this.close();
    const { Class, classes } = this.#class;
    this.#state = this.#refusingClass(() => {
      const instance = this.#enter(-1, () => new Class(structuredClone(this.#options.argument)));
      this.#initial = { fields: Object.getOwnPropertyDescriptors(instance), events: this.#takeEvents() };
      return new ObjectState(instance, classes);
    });
    const all: RowSource = (visit) => {
      for (const lines of rows) forEachLine(lines, visit);
    };
    this.#state.patch(mayRepeat ? latestOf(all) : all);
  }

  patch(rows: Lines): void {
    const state = this.#loaded();
    const { version, stored } = state.root;
    state.patch(latestOf((visit) => forEachLine(rows, visit)));
    if (stored !== undefined && state.root.version !== version) state.isSound = false;
  }

  adopt(): Batch {
    const state = this.#loaded();
    const { instance, stored, version: from } = state.root;
    const { name, version } = this.#class;
    const { fields = {}, events = [] } = this.#initial ?? {};
    const isOlder = stored !== undefined && from < version;
    const migrate: unknown = Reflect.get(instance, "migrate");
    this.#refusingClass(() => {
      if (from > version) {
        throw new Error(
          `the state was written by version ${from} of ${name}, and this is version ${version}: ${NEWER}`,
        );
      }
      if (isOlder && typeof migrate !== "function") {
        throw new Error(`the state has version ${from}, but this is version ${version}: write \`migrate(from, old)\``);
      }
      this.#hasMigrated = isOlder;
      if (stored === undefined) this.#events.push(...events);
      state.transact(() => {
        const old: object = isOlder ? { ...instance } : {};
        for (const field of Object.keys(old))
          if (!Object.hasOwn(fields, field)) Reflect.deleteProperty(instance, field);
        const declared = state.root.declared.filter((field) => !isOlder || Object.hasOwn(fields, field));
        for (const field of Reflect.ownKeys(fields) as string[]) {
          if (declared.includes(field)) continue;
          declared.push(field);
          if (!Object.hasOwn(instance, field)) Object.defineProperty(instance, field, fields[field] ?? {});
        }
        state.declare(version, declared);
        if (isOlder) this.#migrate(migrate as Method, instance, from, old);
      }, false);
    });
    return { outcomes: [], rows: state.seal(), events: this.#takeEvents() };
  }

  run(calls: readonly Invocation[]): Batch {
    const state = this.#loaded();
    const outcomes = this.#runSome(state, calls);
    return { outcomes, rows: state.seal(), events: this.#takeEvents() };
  }

  peek(calls: readonly Invocation[]): readonly Outcome[] {
    const state = this.#state;
    return state?.beforeBatch(() => this.#runSome(state, calls)) ?? [];
  }

  keep(): void {
    this.#state?.keep();
    this.#initial = undefined;
    this.#hasMigrated = false;
  }

  rollBack(): void {
    if (this.#hasMigrated) this.close();
    this.#state?.rollBack();
  }

  /** A method in the app's own thread cannot be interrupted. */
  hurry(): void {}

  close(): void {
    this.#state?.close();
    this.#state = undefined;
    this.#hasMigrated = false;
  }

  #migrate(migrate: Method, instance: object, from: number, old: object): void {
    try {
      this.#enter(-1, () => this.#invoke(migrate, "migrate", instance, [from, old]));
    } catch (cause) {
      const message = `migrate() from version ${from} failed, and nothing was changed: ${String(cause)}`;
      throw new Error(message, { cause });
    }
  }

  #loaded(): ObjectState {
    if (this.#state === undefined) throw new RaftError("ERR_STOPPED", "the replicated object was stopped");
    return this.#state;
  }

  #runSome(state: ObjectState, calls: readonly Invocation[]): Outcome[] {
    const { now } = this.#options;
    const outcomes: Outcome[] = [];
    const until = calls.length > 1 ? now() + BATCH_MS : 0;
    for (const call of calls) {
      outcomes.push(this.#runOne(state, call, outcomes.length));
      const isFull = state.changedLength + this.#eventLength >= BATCH_LENGTH || this.#events.length >= BATCH_EVENTS;
      if (isFull || !state.isSound || (outcomes.length < calls.length && now() >= until)) break;
    }
    return outcomes;
  }

  #runOne(state: ObjectState, { method: name, given, isRead }: Invocation, position: number): Outcome {
    const { methods, classes } = this.#class;
    const { length: events } = this.#events;
    const call = (): Outcome => {
      const method = methods.get(name);
      if (method === undefined) throw new Misuse(`there is no method ${name}`);
      const values = typeof given === "string" ? (deserialize(given, classes) as unknown[]) : given;
      const result = this.#enter(position, () => this.#invoke(method, name, state.root.instance, values));
      if (isRead && this.#events.length > events)
        throw new Misuse(`${name}() is listed in \`reads\`, and emits an event`);
      if (result === state.root.instance)
        throw new Misuse(`${name}() returns the object itself: return its data, or nothing`);
      return isCopied(result) ? { serialized: serialize(result, `${name}()`, classes) } : (result as Outcome);
    };
    try {
      return state.transact(call, isRead);
    } catch (thrown) {
      for (const event of this.#events.splice(events)) this.#eventLength -= event.length;
      return { thrown };
    }
  }

  /** Runs a method to completion. The values that a generator yields are events. */
  #invoke(method: Method, name: string, instance: object, given: readonly unknown[]): unknown {
    // An async method is not even started, since it would continue after the call was undone.
    if (Reflect.get(method, Symbol.toStringTag)?.startsWith("Async"))
      throw new Misuse(`${name}() is async: ${SYNCHRONOUS}`);
    let result: unknown = Reflect.apply(method, instance, given);
    if (isObject(result) && types.isGeneratorObject(result)) {
      const generator = result;
      let step = generator.next();
      for (; !step.done; step = generator.next()) this.#emit(step.value);
      result = step.value;
    }
    if (!isObject(result) || !types.isPromise(result)) return result;
    // The caller gets the error below, and an unhandled rejection would crash the process.
    result.catch(() => {});
    throw new Misuse(`${name}() returned a promise: ${SYNCHRONOUS}`);
  }

  #enter<Result>(position: number, code: () => Result): Result {
    const { enter } = this.#options;
    this.#thread.emit = this.#emit;
    try {
      return enter === undefined ? code() : enter(position, code);
    } finally {
      this.#thread.emit = undefined;
    }
  }

  readonly #emit = (event: unknown): void => {
    const text = serialize(event, "event", this.#class.classes);
    this.#events.push(text);
    this.#eventLength += text.length;
  };

  #takeEvents(): readonly string[] {
    const events = this.#events;
    this.#events = [];
    this.#eventLength = 0;
    return events;
  }

  /** Runs a step of loading. If it throws, the class cannot be replicated, and there is no instance. */
  #refusingClass<Result>(step: () => Result): Result {
    try {
      return step();
    } catch (cause) {
      this.#takeEvents();
      this.close();
      const message = `${this.#class.name} cannot be replicated: ${cause instanceof Error ? cause.message : String(cause)}`;
      throw new RaftError("ERR_MACHINE_MODULE", message, { cause });
    }
  }
}

/**
 * Whether a value is serialized when it enters or leaves a call. Functions and symbols are, so that they get rejected.
 */
export function isCopied(value: unknown): boolean {
  return isObject(value) || typeof value === "function" || typeof value === "symbol";
}

/** The last text of each key. */
function latestOf(rows: RowSource): RowSource {
  const latest = new Map<string, string>();
  rows((key, text) => latest.set(key, text));
  return (visit) => {
    for (const [key, text] of latest) visit(key, text);
  };
}
