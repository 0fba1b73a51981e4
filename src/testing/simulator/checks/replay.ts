import { applyCommand } from "../../../machine/apply.ts";
import { decode } from "../../../machine/codec.ts";
import {
  beginCommand,
  construct,
  type Entry,
  endCommand,
  hasReadClockOrRandom,
  runAt,
  watchSteps,
} from "../../../machine/command-clock.ts";
import { isDurable } from "../../../machine/load.ts";
import type { AnyStateMachine, ApplyContext, StateMachine, StateReader } from "../../../machine/state-machine.ts";
import { DurableState } from "../../../replica/durable-state.ts";
import { Replica } from "../../../replica/replica.ts";
import type { GradualTable } from "../../../storage/store.ts";
import { mismatchOf, type Outcome, outcomeOf } from "./outcome.ts";
import { chunksOf, type StateImage, snapshotOf } from "./state-image.ts";

const NO_CALLS = { enter: () => {}, leave: () => {} };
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
  readonly #log: readonly LoggedCommand[];
  readonly #machine: StateMachine | DurableState;
  /** The state of a durable machine. */
  #state: StateReader | undefined;
  /** How many commands of the log were applied. */
  #count = 0;

  constructor(machine: AnyStateMachine, log: readonly LoggedCommand[]) {
    this.#log = log;
    this.#machine = startWithoutStore("a replay", this.#keepingState(machine)).machine;
  }

  /** The entry of the last command that was applied. */
  get lastIndex(): number {
    return this.#log[this.#count - 1]?.context.index ?? 0;
  }

  /** Applies the commands up to this entry. */
  advanceTo(index: number): this {
    for (const { command, context } of this.#take(index)) applyCommand(this.#machine, decode(command), context);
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

  apply({ command, context }: LoggedCommand): Outcome {
    beginCommand(context);
    const outcome = outcomeOf(() => this.#machine.apply(decode(command), context));
    endCommand();
    return outcome;
  }

  /** Answers a query with the time and the random numbers that the replica saw. */
  answer(asked: AskedQuery): Answered {
    this.asked.push(asked);
    return runAt(asked.at, () => {
      const outcome = outcomeOf(() => this.#machine.query(decode(asked.query)));
      return { outcome, usesClockOrRandom: hasReadClockOrRandom() };
    });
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

  *#take(index: number): Iterable<LoggedCommand> {
    // Otherwise the steps of a command would be crash points of the peer that applied last.
    watchSteps(() => {});
    for (let next = this.#log[this.#count]; next && next.context.index <= index; next = this.#log[this.#count]) {
      this.#count++;
      yield next;
    }
  }

  #keepingState(machine: AnyStateMachine): AnyStateMachine {
    if (!isDurable(machine)) return machine;
    return {
      durable: true,
      version: machine.version ?? 0,
      apply: (command, context, state) => machine.apply(command, context, state),
      query: (query, state) => machine.query(query, state),
      opened: (state, index) => {
        this.#state = state;
        construct(() => machine.opened?.(state, index));
      },
    };
  }
}
