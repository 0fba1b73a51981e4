import { performance } from "../../../timers.ts";
import type { Operation } from "../history.ts";
import { inspectShort } from "../inspect-short.ts";
import { compile, type IsDefinite } from "./compile.ts";
import { type Model, UNKNOWN } from "./model.ts";
import { type Link, Search } from "./search.ts";

/** When the search for a legal order must end. */
export interface Limits {
  /** A time on the clock of {@link now}. */
  readonly deadline: number;
  /** The maximum number of model steps to try per partition. */
  readonly maxSteps: number;
}

/** Why a partition is undecided: the search ran out of time, steps or memory. */
export type Exhausted = "time" | "steps" | "memory";

/** The shortest prefix of a partition's history that is already illegal. Operations are given by their positions. */
export interface ShortestPrefix {
  /** How many operations had returned by its end. */
  readonly completed: number;
  /** The operation that returns last. Without it the prefix is legal. */
  readonly culprit: number;
  /** The operations of the prefix: all that were called before its end. */
  readonly operations: readonly number[];
  /** The longest legal order of operations that the search found in it. */
  readonly order: readonly number[];
  /** The state after that order, as text. */
  readonly state: string;
  /** Whether no shorter prefix is illegal. False if a limit was reached before that was certain. */
  readonly isShortest: boolean;
}

/** The verdict on one partition. */
export type PartitionResult = { readonly steps: number } & (
  | { readonly verdict: "ok" }
  | { readonly verdict: "illegal"; readonly prefix: ShortestPrefix }
  | { readonly verdict: "undecided"; readonly reason: Exhausted }
);

/** Milliseconds on a clock that is nearly the same in all threads of the process. */
export function now(): number {
  return performance.timeOrigin + performance.now();
}

/** How many steps a search tries before it checks the limits and yields. */
const STEPS_PER_SLICE = 1_000;
/** The maximum number of places (see `Visited`) that a search may memoise. Each takes 100 to 200 bytes. */
const MAX_PLACES = 2_000_000;

/**
 * Decides one partition. Yields every {@link STEPS_PER_SLICE} steps, so that the caller can do other work or cancel.
 * @param operations the operations of the partition, without failed ones.
 */
export function* checkPartition<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  model: Model<unknown, Input, Output>,
  limits: Limits,
): Generator<void, PartitionResult> {
  let steps = 0;
  const decide = function* (isDefinite: IsDefinite, among: readonly number[]): Generator<void, Decision> {
    const problem = compile(
      among.map((at) => operations[at]).filter((operation) => operation !== undefined),
      model,
      (at) => isDefinite(among[at] ?? -1),
    );
    const search = new Search(problem);
    for (;;) {
      const before = search.tried;
      const isLegal = search.advance(STEPS_PER_SLICE);
      steps += search.tried - before;
      if (isLegal !== undefined) {
        return { isLegal, order: isLegal ? [] : orderOf(search.longest).map((at) => among[at] ?? -1) };
      }
      if (now() > limits.deadline) return "time";
      if (steps > limits.maxSteps) return "steps";
      if (search.places > MAX_PLACES) return "memory";
      yield;
    }
  };

  const all = operations.map((_, at) => at);
  const whole = yield* decide((at) => operations[at]?.outcome === "ok", all);
  if (typeof whole === "string") return { verdict: "undecided", reason: whole, steps };
  if (whole.isLegal) return { verdict: "ok", steps };

  // If a prefix is illegal, so is every longer one. So a binary search finds the shortest.
  const completions = all
    .filter((at) => operations[at]?.outcome === "ok")
    .sort((one, other) => (operations[one]?.return ?? 0) - (operations[other]?.return ?? 0));
  const cut = prefixOf(operations, completions);
  let isShortest = true;
  let legal = 0;
  let illegal = completions.length;
  let found = whole;
  while (illegal - legal > 1) {
    const middle = (legal + illegal) >>> 1;
    const { isDefinite, among } = cut(middle);
    const decision = yield* decide(isDefinite, among);
    if (typeof decision === "string") {
      isShortest = false;
      break;
    }
    if (decision.isLegal) legal = middle;
    else {
      illegal = middle;
      found = decision;
    }
  }
  const prefix = {
    completed: illegal,
    culprit: completions[illegal - 1] ?? -1,
    operations: cut(illegal).among,
    order: found.order,
    state: inspectShort(stateAfter(found.order, operations, model, cut(illegal).isDefinite)),
    isShortest,
  };
  return { verdict: "illegal", prefix, steps };
}

type Decision = Exhausted | { readonly isLegal: boolean; readonly order: readonly number[] };

/**
 * Returns a function that truncates the history at the moment when `count` operations had returned. It omits operations
 * that were called later. Those that returned later may or may not have taken effect.
 */
function prefixOf<Input, Output>(operations: readonly Operation<Input, Output>[], completions: readonly number[]) {
  const rank = new Map(completions.map((at, index) => [at, index]));
  return (count: number): { isDefinite: IsDefinite; among: readonly number[] } => {
    const end = operations[completions[count - 1] ?? -1]?.return ?? Number.NEGATIVE_INFINITY;
    return {
      isDefinite: (at) => (rank.get(at) ?? count) < count,
      among: operations.flatMap(({ call }, at) => (call <= end ? [at] : [])),
    };
  };
}

function orderOf(last: Link | undefined): number[] {
  const order: number[] = [];
  for (let link = last; link !== undefined; link = link.before) order.push(link.at);
  return order.reverse();
}

/** The state after `order`. The search does not have it, since a narrow model merges states. */
function stateAfter<Input, Output>(
  order: readonly number[],
  operations: readonly Operation<Input, Output>[],
  model: Model<unknown, Input, Output>,
  isDefinite: IsDefinite,
): unknown {
  let state = model.init();
  for (const at of order) {
    const operation = operations[at];
    if (operation !== undefined) {
      state = model.step(state, operation.input, isDefinite(at) ? (operation.output as Output) : UNKNOWN);
    }
  }
  return state;
}
