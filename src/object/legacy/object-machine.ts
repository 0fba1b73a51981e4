import { types } from "node:util";
import { CannotApply } from "../../machine/apply.ts";
import { beginStep, setCommandSeed } from "../../machine/command-clock.ts";
import { CODE, LOAD } from "../../machine/load.ts";
import type { ApplyContext, Restoration, StateMachine } from "../../machine/state-machine.ts";
import { Changes, type Undoable } from "./changes.ts";
import { TrackedMap } from "./collections.ts";
import { Field, type Fields, trackFields } from "./fields.ts";
import { explainFrozen } from "./kept.ts";
import { Misuse } from "./misuse.ts";
import { type Instance, loadObjectClass, type Method, type ObjectClass, type ObjectSpec } from "./object-class.ts";
import { receive, send, sendResult, sendThrown } from "./sent.ts";
import { encodeState, type Head, StateReader } from "./state-format.ts";
import { callNow } from "./synchronous.ts";

/*
 * A call of a method is an array with its name and the arguments. As a command it may change the object, as a query not. Calls that an
 * app made together are one command, an array of them. Its result is an array, too, and each call succeeds or fails by itself.
 */

/** The command by which an app says with which code the calls behind it are to be carried out. */
export interface Begin {
  readonly begin: string;
  /**
   * The random numbers of all further calls follow from it, so that no two clusters draw the same. It is in the log for the sake of
   * backups: they are restored as another cluster, which has to draw the same numbers again when it carries out the old calls.
   * Undefined: the last seed stays.
   */
  readonly seed?: number;
}

/** What an app asks of an object besides calls of its methods. */
export type Question = { readonly ask: "description" } | { readonly ask: "events"; readonly after: number | undefined };

/** The answer to "description". */
export interface Description {
  readonly code: string;
  readonly methods: readonly string[];
  readonly reads: readonly string[];
}

/** The answer to "events". */
export interface EventPage {
  /** The number of the first of them; the others follow. */
  readonly first: number;
  readonly events: readonly unknown[];
  /** The number of the last event that there is. */
  readonly last: number;
}

/** How many events are kept for apps that have not heard of them. */
const MAX_EVENTS = 10_000;
/** How many events an answer has at most. */
const EVENTS_PER_ANSWER = 256;

/** The state of an object. A peer has it even if it lacks the code to call the methods. */
interface State extends Head {
  readonly fields: Fields;
  /** By number, in order. */
  readonly events: TrackedMap;
}

/**
 * A replicated object: an instance of a user's class, whose methods are the commands and queries.
 *
 * Its log says which code carries out the calls: an app begins with a command that names it. A peer that has loaded other code does not
 * apply those calls, since it might come to another state.
 */
export default class ObjectMachine implements StateMachine, Undoable {
  readonly version: number;
  readonly [CODE]: string;
  readonly #class: ObjectClass;
  readonly #changes = new Changes();
  /** What the first call that did something forbidden has thrown. The simulator reports it. It is no part of the state. */
  protected mistake: Misuse | undefined;
  #state: State;
  /** Undefined while the state belongs to other code. */
  #object: Instance | undefined;

  static [LOAD](spec: ObjectSpec, leftOut: readonly string[]): Promise<ObjectClass> {
    return loadObjectClass(spec, leftOut);
  }

  constructor(loaded: ObjectClass) {
    this.#class = loaded;
    this.version = loaded.version;
    this[CODE] = loaded.code;
    const events = new TrackedMap(this.#changes, "events", []);
    this.#state = {
      code: undefined,
      version: loaded.version,
      lastEvent: 0,
      seed: undefined,
      fields: new Map(),
      events,
    };
  }

  apply(command: unknown, { index }: ApplyContext): unknown {
    if (!Array.isArray(command)) {
      const { seed = this.#state.seed } = command as Begin;
      if (seed !== undefined) setCommandSeed(seed);
      return this.#carryOut(this.#begin, command as Begin);
    }
    if (this.#object === undefined) throw this.#refusal(index);
    if (this.#state.seed !== undefined) setCommandSeed(this.#state.seed);
    if (!Array.isArray(command[0])) return this.#carryOut(this.#write, command);
    return command.map((call: unknown[]) => {
      beginStep();
      return this.#carryOut(this.#write, call);
    });
  }

  /** Does something that may change the state. If it throws, nothing has changed. */
  #carryOut<Given>(work: (given: Given) => unknown, given: Given): unknown {
    this.#changes.begin();
    try {
      const result = callNow(work, given);
      this.#changes.keep();
      return result;
    } catch (error) {
      this.#changes.takeBack();
      const explained = explainFrozen(error);
      if (explained instanceof Misuse) this.mistake ??= explained;
      return sendThrown(explained);
    }
  }

  query(query: unknown): unknown {
    try {
      return Array.isArray(query) ? callNow(this.#read, query) : this.#answer(query as Question);
    } catch (error) {
      return sendThrown(explainFrozen(error));
    }
  }

  snapshot(): Iterable<Uint8Array> {
    const { fields, events } = this.#state;
    const frozen = Array.from(fields.values(), (field) => field.freeze());
    return encodeState(this.#state, [...frozen, { name: "", kind: "Map", entries: events.freeze() }]);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restoration = this.beginRestore();
    for (const chunk of chunks) restoration.add(chunk);
    restoration.finish();
  }

  beginRestore(): Restoration {
    const changes = this.#changes;
    const fields = new Map<string, Field>();
    let head: Head | undefined;
    let collection: Field | undefined;
    const add = (name: string, value: unknown) => {
      collection = new Field(changes, name, value);
      fields.set(name, collection);
    };
    const reader = new StateReader({
      head: (found) => {
        head = found;
      },
      value: add,
      collection: (name, kind) => add(name, kind === "Map" ? new Map() : new Set()),
      entry: (key, value) => {
        const into = collection?.value;
        if (into instanceof Set) into.add(key);
        else (into as Map<unknown, unknown>).set(key, value);
      },
    });
    const change = (work: () => void) => {
      changes.begin();
      try {
        work();
      } finally {
        changes.keep();
      }
    };
    return {
      add: (chunk) => change(() => reader.add(chunk)),
      finish: () =>
        change(() => {
          reader.finish();
          const events = fields.get("")?.value;
          if (head === undefined || !(events instanceof TrackedMap)) throw new Error("an empty snapshot");
          fields.delete("");
          const object = head.code === this.#class.code ? this.#make(head, fields) : undefined;
          this.#state = { ...head, fields: object?.fields ?? fields, events };
          this.#object = object?.instance;
        }),
    };
  }

  readonly #write = (command: unknown[]): unknown => {
    const method = this.#methodOf(command);
    const returned = method.call.apply(this.#object, givenOf(command));
    return sendResult(isGenerator(returned) ? this.#takeEvents(returned) : returned, method.label);
  };

  readonly #read = (query: unknown[]): unknown => {
    const method = this.#methodOf(query);
    return send(method.call.apply(this.#object, givenOf(query)), method.label);
  };

  #methodOf(call: unknown[]): Method {
    const name = call[0];
    const method = this.#class.methods.get(name as string);
    if (method === undefined || this.#object === undefined) throw new TypeError(`there is no method ${name}`);
    return method;
  }

  /** Runs a method to its end. What it yields are events. @returns what the method returns. */
  #takeEvents(method: Iterator<unknown>): unknown {
    for (;;) {
      const { done, value } = method.next();
      if (done) return value;
      this.#addEvent(value);
    }
  }

  #addEvent(event: unknown): void {
    const before = this.#state;
    const lastEvent = before.lastEvent + 1;
    before.events.set(lastEvent, event);
    before.events.delete(lastEvent - MAX_EVENTS);
    this.#changes.add(this, 0, before);
    this.#state = { ...before, lastEvent };
  }

  putBack(_number: number, before: unknown): void {
    this.#state = before as State;
  }

  #answer(question: Question): Description | EventPage {
    const { code, methods, reads } = this.#class;
    if (question.ask === "description") return { code, methods: [...methods.keys()], reads };
    const { lastEvent: last, events } = this.#state;
    const first = Math.max((question.after ?? last) + 1, last - events.size + 1);
    const length = Math.min(EVENTS_PER_ANSWER, Math.max(0, last - first + 1));
    return { first, last, events: Array.from({ length }, (_, at) => send(events.get(first + at), "event")) };
  }

  /** Has the code with this hash carry out all further calls. @returns whether other code carried out the calls before. */
  readonly #begin = ({ begin: code, seed = this.#state.seed }: Begin): boolean => {
    const before = this.#state;
    if (code !== this.#class.code) {
      this.#object = undefined;
      this.#state = { ...before, code, seed };
    } else if (this.#object !== undefined) {
      this.#state = { ...before, seed };
    } else {
      const { instance, fields } = this.#make(before, before.fields);
      this.#object = instance;
      this.#state = { ...before, code, seed, version: this.version, fields };
    }
    return before.code !== undefined && before.code !== code;
  };

  /**
   * Makes an instance that goes on with the fields of an earlier one.
   * @throws Error if the class has other fields, and no `migrate`.
   */
  #make({ code, version }: Head, before: Fields): { instance: Instance; fields: Fields } {
    const { name, make } = this.#class;
    const instance = make();
    const fields = trackFields(instance, this.#changes);
    for (const [field, old] of before) fields.get(field)?.takeOver(old);
    if (code === undefined || code === this.#class.code) return { instance, fields };
    if (version > this.version) {
      throw new Error(`the state was written by version ${version} of ${name}, and this is version ${this.version}`);
    }
    const lost = [...before.keys()].find((field) => !fields.has(field));
    if (version < this.version && instance["migrate"] !== undefined) {
      instance["migrate"](version, Object.fromEntries(Array.from(before.values(), (old) => [old.name, old.value])));
    } else if (version < this.version || lost !== undefined) {
      const problem =
        lost === undefined ? `is of version ${version}` : `has the field "${lost}", which the class has not`;
      throw new Error(`the state ${problem}: raise \`static version\` of ${name}, and write \`migrate(from, old)\``);
    }
    return { instance, fields };
  }

  #refusal(index: number): CannotApply {
    const { name } = this.#class;
    return new CannotApply(
      `${name} has changed since the calls from entry ${index} on were made, and this code might come to another state. ` +
        `Start the app once more with the ${name} of before, and stop it with stop(); then start it with this one. ` +
        "If this peer alone is behind, `flotilla rebuild` gives it the state of the others",
    );
  }
}

function isGenerator(value: unknown): value is Iterator<unknown> {
  return typeof value === "object" && types.isGeneratorObject(value);
}

/** The arguments of a call. */
function givenOf(call: unknown[]): unknown[] {
  const given: unknown[] = [];
  for (let at = 1; at < call.length; at++) given.push(receive(call[at]));
  return given;
}
