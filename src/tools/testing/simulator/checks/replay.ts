import { DurableState } from "../../../../cluster/replica/durable-state.ts";
import { Replica } from "../../../../cluster/replica/replica.ts";
import { applyCommand, prepareQuery, stepPreparation } from "../../../../machine/apply.ts";
import {
  beginCommand,
  construct,
  type Entry,
  endCommand,
  hasReadClockOrRandom,
  runAt,
  watchSteps,
} from "../../../../machine/clock/command-clock.ts";
import { decode } from "../../../../machine/codec/codec.ts";
import { isDurable } from "../../../../machine/loading/load.ts";
import { acceptsEncoded, preparesQueries } from "../../../../machine/offers.ts";
import type {
  AnyStateMachine,
  ApplyContext,
  DurableStateMachine,
  StateMachine,
  StateReader,
} from "../../../../machine/state-machine.ts";
import { applierOf } from "../../../../machine/sweeps.ts";
import type { GradualTable } from "../../../../storage/store.ts";
import { Pulse } from "../pulse.ts";
import { withDeclarationsOf } from "../wrapped-declarations.ts";
import { NO_CALLS } from "./no-calls.ts";
import type { Origin } from "./origin.ts";
import { mismatchOf, type Outcome, outcomeOf } from "./outcome.ts";
import { chunksOf, type StateImage, snapshotOf } from "./state-image.ts";

/** An empty backing table for a durable state that is never written back. */
const NO_TABLE: GradualTable = {
  get: () => undefined,
  page: () => [],
  freeze: () => ({ page: () => [], release: () => {} }),
  replace: () => {},
  beginReplacement: () => ({ add: () => {}, finish: () => {}, end: () => {} }),
};

/** A command, and what it returned when it was first applied. */
export interface LoggedCommand {
  readonly context: ApplyContext;
  readonly command: Uint8Array;
  readonly outcome: Outcome;
}

/** A query, and the last entry that the machine had applied when it answered. */
export interface AskedQuery {
  readonly index: number;
  readonly query: Uint8Array;
  /** The time and the random numbers that it saw. */
  readonly at: Entry;
}

/** A replay's answer to a query. */
interface Answered {
  readonly outcome: Outcome;
  readonly usesClockOrRandom: boolean;
}

/** The optional methods that a replica calls, and a replay only on request. */
export type OptionalMethod = "applyEncoded" | "prepareQuery";

/** Starts a replica without a store, at the beginning of the log. */
export function startWithoutStore(name: string, inner: AnyStateMachine) {
  const machine = isDurable(inner) ? new DurableState(inner, NO_TABLE) : inner;
  const replica = new Replica(name, machine, NO_CALLS);
  replica.start({ applied: undefined, snapshot: undefined }, () => []);
  return { replica, machine };
}

/**
 * A new machine that applies the log from its beginning, up to a given index. Unlike the full replay, it can stop
 * at an earlier entry, and may be asked queries.
 */
export class Replay {
  /** The queries that it has answered. */
  readonly asked: AskedQuery[] = [];
  readonly inner: AnyStateMachine;
  readonly who = "a replay";
  readonly #log: readonly LoggedCommand[];
  readonly #machine: StateMachine | DurableState;
  /** The state of a durable machine. */
  #state: StateReader | undefined;
  /** How many commands of the log were applied. */
  #count = 0;
  #using: OptionalMethod | undefined;

  /** @param origin the state before the log's first command. Default: that of a new machine. */
  constructor(machine: AnyStateMachine, log: readonly LoggedCommand[], origin?: Origin) {
    this.inner = machine;
    this.#log = log;
    const keeping = this.#keepingState(machine, origin !== undefined);
    this.#machine = origin?.start(this.who, keeping) ?? startWithoutStore(this.who, keeping).machine;
  }

  /** The entry of the last command that was applied. */
  get lastIndex(): number {
    return this.#log[this.#count - 1]?.context.index ?? 0;
  }

  /** Calls this method from now on, as a replica does. @returns undefined if the machine does not offer it. */
  using(method: OptionalMethod): this | undefined {
    this.#using = method;
    return (method === "applyEncoded" ? acceptsEncoded : preparesQueries)(this.#machine) ? this : undefined;
  }

  /** Applies the commands up to this entry. */
  advanceTo(index: number): this {
    for (const logged of this.#take(index))
      applyCommand({ apply: () => this.#execute(logged) }, undefined, logged.context);
    return this;
  }

  /** Like `advanceTo`. @returns whether all commands returned what the log says. */
  repeatsTo(index: number): boolean {
    let repeats = true;
    for (const logged of this.#take(index)) {
      if (mismatchOf(this.apply(logged), logged.outcome) !== undefined) repeats = false;
    }
    return repeats;
  }

  apply(logged: LoggedCommand): Outcome {
    beginCommand(logged.context);
    const outcome = outcomeOf(() => this.#execute(logged));
    endCommand();
    return outcome;
  }

  /** Answers a query with the time and the random numbers that the replica saw. */
  answer(asked: AskedQuery): Answered {
    Pulse.current.progress();
    this.asked.push(asked);
    runAt(asked.at, () => this.#prepare(asked));
    return runAt(asked.at, () => {
      const outcome = outcomeOf(() => this.#machine.query(decode(asked.query)));
      return { outcome, usesClockOrRandom: hasReadClockOrRandom() };
    });
  }

  /** Runs code at the time of the last command. Does nothing before a command. */
  inspect(code: () => void): void {
    const last = this.#log[this.#count - 1];
    if (last !== undefined) runAt(last.context, code);
  }

  /** Answers a query of the code that `inspect` runs. */
  query(query: unknown): unknown {
    return this.#machine.query(query);
  }

  /** Takes a snapshot, and reads it when the commands up to `index` are applied. Undefined for a durable machine. */
  imageReadAt(index: number): StateImage | undefined {
    const machine = this.#machine;
    return machine instanceof DurableState ? undefined : snapshotOf(machine, () => this.advanceTo(index));
  }

  /** The chunks of the snapshot after this entry. Undefined for a durable machine. */
  chunksAt(index: number): Uint8Array[] | undefined {
    if (this.#machine instanceof DurableState) return undefined;
    this.advanceTo(index);
    return chunksOf(this.#machine);
  }

  image(): StateImage {
    const machine = this.#machine;
    return machine instanceof DurableState ? [...(this.#state?.entries() ?? [])] : snapshotOf(machine);
  }

  #execute({ command, context }: LoggedCommand): unknown {
    const machine = this.#machine;
    if (this.#using === "applyEncoded" && acceptsEncoded(machine)) {
      // A peer frees the bytes afterwards.
      const bytes = new Uint8Array(command);
      const result = machine.applyEncoded(bytes, 0, bytes.length, context);
      bytes.fill(0xee);
      if (result !== undefined) return result;
    }
    const decoded = decode(command);
    return applierOf(machine, decoded).apply(decoded, context);
  }

  #prepare({ query }: AskedQuery): void {
    const machine = this.#machine;
    const isWanted = this.#using === "prepareQuery" && preparesQueries(machine);
    const steps = isWanted ? prepareQuery(machine, decode(query)) : undefined;
    while (steps !== undefined && !stepPreparation(steps));
  }

  *#take(index: number): Iterable<LoggedCommand> {
    // Otherwise the steps of a command would be crash points of the peer that applied last.
    watchSteps(() => {});
    for (let next = this.#log[this.#count]; next && next.context.index <= index; next = this.#log[this.#count]) {
      Pulse.current.progress();
      this.#count++;
      yield next;
    }
  }

  #keepingState(machine: AnyStateMachine, isDeployed: boolean): AnyStateMachine {
    if (!isDurable(machine)) return machine;
    const keeping: DurableStateMachine = {
      durable: true,
      version: machine.version ?? 0,
      apply: (command, context, state) => applierOf(machine, command).apply(command, context, state),
      query: (query, state) => machine.query(query, state),
      opened: (state, index) => {
        this.#state = state;
        construct(() => machine.opened?.(state, index));
      },
    };
    if (!isDeployed) return keeping;
    const migration = typeof machine.migrate === "function" && { migrate: machine.migrate.bind(machine) };
    return withDeclarationsOf(machine, { ...keeping, ...migration });
  }
}
