import type { Operation } from "../history.ts";
import { type Model, type NarrowModel, UNKNOWN } from "./model.ts";
import { valueKey } from "./value-key.ts";

/** An operation in the form that the search needs. */
interface Step {
  /** The position of the operation among those given to {@link compile}. */
  readonly at: number;
  readonly call: number;
  readonly return: number;
  /** Steps of the same kind have equal inputs and outputs, or the same effect on every state. */
  readonly kind: number;
}

/** The operations of a partition, prepared for the search. */
export interface Problem {
  /** Steps that took effect between their call and their return, sorted by call. */
  readonly definite: readonly Step[];
  /** Steps that may have taken effect at any time after their call, or never; sorted by call. */
  readonly optional: readonly Step[];
  /**
   * For each optional step, the position in `optional` of the previous step of the same kind, or -1. The search always
   * uses that one first, since it could take its place.
   */
  readonly earlier: readonly number[];
  readonly initial: number;
  /** The state after a step of this kind, or -1 if the step is impossible in `state`. States are numbered from 0. */
  next(state: number, kind: number): number;
}

/** Whether the operation at this position is known to have taken effect. */
export type IsDefinite = (at: number) => boolean;

/** Prepares the operations of one partition for the search. None of them may have failed. */
export function compile<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  model: Model<unknown, Input, Output>,
  isDefinite: IsDefinite,
): Problem {
  const outputOf = (at: number, { output }: Operation<Input, Output>) =>
    isDefinite(at) ? (output as Output) : UNKNOWN;
  const narrow: NarrowModel<Input, Output> =
    model.narrow?.(operations.map((operation, at) => ({ input: operation.input, output: outputOf(at, operation) }))) ??
    model;
  const kinds: { input: Input; output: Output | typeof UNKNOWN }[] = [];
  const kindOf = new Map<string, number>();
  const steps = operations.flatMap((operation, at): Step[] => {
    const { input, call } = operation;
    const output = outputOf(at, operation);
    const isByEffect = output === UNKNOWN && narrow.effectKey !== undefined;
    const key = isByEffect ? narrow.effectKey?.(input) : keyOf(at, input, output);
    if (key === undefined) return [];
    const kind = kindOf.getOrInsertComputed(key, () => kinds.push({ input, output }) - 1);
    const end = output === UNKNOWN ? Number.POSITIVE_INFINITY : (operation.return ?? Number.POSITIVE_INFINITY);
    return [{ at, call, return: end, kind }];
  });
  steps.sort((one, other) => one.call - other.call || one.return - other.return);

  const definite = steps.filter(({ at }) => isDefinite(at));
  const optional = steps.filter(({ at }) => !isDefinite(at));
  const advice = `give the model${model.narrow === undefined ? "" : " that narrow returns"} a stateKey`;
  const states = new States((state) => narrow.stateKey?.(state) ?? valueKey(state, advice));
  // Caches `next`: the search often repeats a transition.
  const transitions = new Map<number, number>();
  return {
    definite,
    optional,
    earlier: earlierOfKind(optional),
    initial: states.add(narrow.init()),
    next(state, kind) {
      const transition = state * kinds.length + kind;
      const known = transitions.get(transition);
      if (known !== undefined) return known;
      const step = kinds[kind];
      const after = step === undefined ? undefined : narrow.step(states.at(state), step.input, step.output);
      const next = after === undefined ? -1 : states.add(after);
      transitions.set(transition, next);
      return next;
    },
  };
}

/** See {@link Problem.earlier}. */
function earlierOfKind(steps: readonly Step[]): number[] {
  const lastOfKind = new Map<number, number>();
  return steps.map(({ kind }, at) => {
    const earlier = lastOfKind.get(kind) ?? -1;
    lastOfKind.set(kind, at);
    return earlier;
  });
}

function keyOf(at: number, input: unknown, output: unknown): string {
  try {
    return `${valueKey(input)} ${output === UNKNOWN ? "?" : valueKey(output)}`;
  } catch {
    // Only plain data can be compared, so this operation gets a unique kind.
    return `#${at}`;
  }
}

/** Gives each state a number. States with the same key get the same number. */
class States {
  readonly #keyOf: (state: unknown) => string;
  readonly #numbers = new Map<string, number>();
  readonly #states: unknown[] = [];

  constructor(keyOf: (state: unknown) => string) {
    this.#keyOf = keyOf;
  }

  add(state: unknown): number {
    const key = this.#keyOf(state);
    return this.#numbers.getOrInsertComputed(key, () => this.#states.push(state) - 1);
  }

  at(number: number): unknown {
    return this.#states[number];
  }
}
