import { types } from "node:util";
import { CannotApply } from "../../../../machine/apply.ts";
import { beginStep, setCommandSeed } from "../../../../machine/clock/command-clock.ts";
import { RowFinder } from "../../../../machine/codec/rows.ts";
import { CODE, LOAD } from "../../../../machine/loading/load.ts";
import { noteBuiltIn } from "../../../../machine/release/kinds.ts";
import type { ApplyContext, StateMachine } from "../../../../machine/state-machine.ts";
import { OLD_CALLS, SEE_MANUAL } from "../store/format-errors.ts";
import { Changes, type Undoable } from "./changes.ts";
import { TrackedMap } from "./collections.ts";
import { Field, type Fields, trackFields } from "./fields.ts";
import { type Instance, loadObjectClass, type ObjectClass, type ObjectSpec } from "./object-class.ts";
import { checkResult, receive } from "./sent.ts";
import { EVENTS_FIELD, encodeState, type Head, readRecord, type StateBuilder } from "./state-format.ts";
import { callNow } from "./synchronous.ts";

/*
 * In a log of format 1, a call is an array with the method's name and the arguments. Calls that an app made together are one
 * command, an array of them, and each succeeds or fails by itself.
 */

/** The command that names the code of the calls after it. */
interface Begin {
  readonly begin: string;
  /** The seed for the random numbers of all further calls. If undefined, the previous seed stays. */
  readonly seed?: number;
}

/** How many events are retained for apps that have not received them. */
const MAX_EVENTS = 10_000;

/** The state of an object. A peer has it even if it lacks the code to call the methods. */
interface State extends Head {
  readonly fields: Fields;
  /** By number, in order. */
  readonly events: TrackedMap;
}

/**
 * The state machine of format 1, reduced to what is needed to turn a format 1 log into a snapshot. Each call must have
 * exactly its original effect. Its client is gone, so there are no results.
 *
 * It refuses calls that were made with other code, since replaying them might produce a different state.
 */
export default class ObjectMachine implements StateMachine, Undoable {
  readonly version: number;
  readonly [CODE]: string;
  readonly #class: ObjectClass;
  readonly #changes = new Changes();
  #state: State;
  /** Undefined while the state belongs to other code. */
  #object: Instance | undefined;
  /** Why the class last failed to take over the state. */
  #mismatch: string | undefined;

  static [LOAD](spec: ObjectSpec, leftOut: readonly string[]): Promise<ObjectClass> {
    return loadObjectClass(spec, leftOut);
  }

  constructor(loaded: ObjectClass) {
    noteBuiltIn("objects");
    this.#class = loaded;
    this.version = loaded.spec.posesAs?.version ?? loaded.version;
    this[CODE] = loaded.spec.posesAs?.hash ?? loaded.code;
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

  apply(command: unknown, { index }: ApplyContext): undefined {
    if (!Array.isArray(command)) {
      const { begin, seed = this.#state.seed } = command as Begin;
      if (begin === undefined && this.#state.code === undefined) {
        throw new CannotApply(
          `entry ${index} is not that of a replicated object: check the directory or the prefix. ${SEE_MANUAL}`,
          "not-an-object",
        );
      }
      if (seed !== undefined) setCommandSeed(seed);
      this.#tryBegin(command as Begin);
      return;
    }
    if (typeof command[0] === "number") throw new CannotApply("the object is upgraded already", "is-upgraded");
    if (this.#class.spec.skipEntries.includes(index)) return;
    if (this.#object === undefined) throw this.#refusal(index, this.#mismatch);
    if (this.#state.seed !== undefined) setCommandSeed(this.#state.seed);
    for (const call of (Array.isArray(command[0]) ? command : [command]) as unknown[][]) {
      beginStep();
      // Apps called only methods that existed, so this class would lose an acknowledged call.
      const isMissing = this.#state.code !== this.#class.code && !this.#class.methods.has(call[0] as string);
      if (isMissing) throw this.#refusal(index, `it has no method ${call[0]}`);
      this.#attempt(this.#write, call);
    }
  }

  /**
   * Runs work that may change the state. If it throws, its changes are undone.
   * @returns what it threw.
   */
  #attempt<Input>(work: (input: Input) => void, input: Input): unknown {
    this.#changes.begin();
    try {
      callNow(work, input);
      this.#changes.keep();
      return undefined;
    } catch (error) {
      this.#changes.undo();
      return error;
    }
  }

  #tryBegin(command: Begin): void {
    const error = this.#attempt(this.#begin, command);
    this.#mismatch = error instanceof Error ? error.message : undefined;
  }

  query(): undefined {}

  snapshot(): Iterable<Uint8Array> {
    const { fields, events } = this.#state;
    const frozen = Array.from(fields.values(), (field) => field.freeze());
    return encodeState(this.#state, [...frozen, { name: EVENTS_FIELD, kind: "Map", entries: events.freeze() }]);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const changes = this.#changes;
    const fields = new Map<string, Field>();
    let head: Head | undefined;
    let collection: Field | undefined;
    const add = (name: string, value: unknown) => {
      collection = new Field(changes, name, value);
      fields.set(name, collection);
    };
    const builder: StateBuilder = {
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
    };
    const rows = new RowFinder();
    changes.begin();
    for (const chunk of chunks) for (const row of rows.add(chunk)) readRecord(row, builder);
    rows.end();
    const events = fields.get(EVENTS_FIELD)?.value;
    if (head === undefined || !(events instanceof TrackedMap)) throw new Error("an empty snapshot");
    fields.delete(EVENTS_FIELD);
    changes.keep();
    this.#state = { ...head, fields, events };
    this.#object = undefined;
    if (head.code !== undefined) this.#tryBegin({ begin: head.code });
    this.#state = { ...this.#state, version: head.version };
  }

  readonly #write = ([name, ...args]: unknown[]): void => {
    const method = this.#class.methods.get(name as string);
    if (method === undefined) return;
    const returned = method.call.apply(this.#object, args.map(receive));
    checkResult(isGenerator(returned) ? this.#takeEvents(returned) : returned, method.label);
  };

  /**
   * Runs a generator method to completion, recording what it yields as events.
   * @returns the method's result.
   */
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

  /**
   * Switches to the code with this hash for all further calls. With `ignoreCodeHash`, the class stands in for any code.
   */
  readonly #begin = ({ begin: code, seed = this.#state.seed }: Begin): void => {
    const before = this.#state;
    const { version, spec } = this.#class;
    if (code !== this.#class.code && !spec.ignoreCodeHash) {
      this.#object = undefined;
      this.#state = { ...before, code, seed };
    } else if (this.#object !== undefined && code === before.code) {
      this.#state = { ...before, seed };
    } else {
      const { instance, fields } = this.#make(before, code);
      this.#object = instance;
      this.#state = { ...before, code, seed, version, fields };
    }
  };

  /**
   * Creates an instance that takes over the fields of an earlier one.
   * @param next the code that the class stands in for.
   * @throws Error if the class has different fields or a different version, and cannot migrate the state.
   */
  #make({ code, version, fields: before }: State, next: string): { instance: Instance; fields: Fields } {
    const { name, make, version: own } = this.#class;
    const instance = make();
    const fields = trackFields(instance, this.#changes);
    for (const [field, old] of before) fields.get(field)?.takeOver(old);
    if (code === undefined || code === this.#class.code) return { instance, fields };
    const lost = [...before.keys()].find((field) => !fields.has(field));
    if (version < own && code !== next && instance["migrate"] !== undefined) {
      instance["migrate"](version, Object.fromEntries(Array.from(before.values(), (old) => [old.name, old.value])));
    } else if (version !== own) {
      throw new Error(`the state is of version ${version}, and ${name} is of version ${own}`);
    } else if (lost !== undefined) {
      throw new Error(`the state has the field "${lost}", which ${name} does not define`);
    }
    return { instance, fields };
  }

  #refusal(index: number, mismatch: string | undefined): CannotApply {
    const { name, spec } = this.#class;
    const advice =
      mismatch === undefined
        ? "its files or its argument have changed since. Give the class as it was in `upgrade.module` and " +
          "`upgrade.argument`. If it still behaves as it did, set `upgrade.ignoreCodeHash` instead: a class that imports " +
          "flotilla always needs that"
        : `${mismatch}. Give the class as it was in \`upgrade.module\``;
    return new CannotApply(
      `${OLD_CALLS} from entry ${index} on, and ${name} of ${spec.class} cannot replay them: ${advice}. ${SEE_MANUAL}`,
      "needs-replay",
    );
  }
}

function isGenerator(value: unknown): value is Iterator<unknown> {
  return typeof value === "object" && types.isGeneratorObject(value);
}
