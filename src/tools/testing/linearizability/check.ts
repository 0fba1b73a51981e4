import { availableParallelism } from "node:os";
import { fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { processWarning } from "../../../base/errors/process-warning.ts";
import { append } from "../../../base/group.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { integerIn, numberIn, optionType, SIGNAL } from "../../../base/options/option-types.ts";
import { nextIteration } from "../../../timers.ts";
import { checkArgument, HISTORY } from "../arguments.ts";
import type { Operation } from "../history.ts";
import { hasCopiedInstance } from "../history-version.ts";
import { inspectShort } from "../inspect-short.ts";
import { forSearch } from "./custom-model.ts";
import { checkSupported } from "./missing-operation.ts";
import type { Model } from "./model.ts";
import { isBuiltIn } from "./models.ts";
import { checkPartition, type Exhausted, type Limits, now, type PartitionResult } from "./partition.ts";
import { isPlainData } from "./value-key.ts";
import type { Task, TaskResult } from "./worker.ts";

const MODEL = optionType("a model with the functions init and step, such as keyValueModel", (model) =>
  [Object(model).init, Object(model).step].every((member) => typeof member === "function"),
);
const CHECK = strictOptions<CheckOptions>("checkLinearizable: ", {
  timeoutMs: numberIn("a number of 0 or more", 0),
  maxSteps: numberIn("a number of 0 or more", 0),
  threads: integerIn(0, Number.MAX_SAFE_INTEGER, "a whole number of 0 or more"),
  signal: SIGNAL,
});

/** Options of {@link checkLinearizable}. */
export interface CheckOptions {
  /** The time limit, in milliseconds. Partitions that are not decided by then are undecided. Default: no limit. */
  readonly timeoutMs?: number;
  /**
   * The maximum number of model steps to try per partition. Unlike `timeoutMs`, it gives the same verdict on every
   * machine. Default: no limit.
   */
  readonly maxSteps?: number;
  /**
   * How many threads to start for the check. With 0, the calling thread does all the work. Default: the calling thread
   * works alone for a second, which decides most histories; then one thread per core decides the rest. A custom model
   * always runs in the calling thread, and yields to the event loop every 10 ms. So does a history that is not plain data.
   */
  readonly threads?: number;
  /** Aborts the check. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** A partition whose history is not linearizable: no order of its operations explains all results. */
export interface Violation<Input = unknown, Output = unknown> {
  /** The name of the partition. Undefined if the model has no partitions. */
  readonly partition: string | undefined;
  /**
   * The shortest prefix of the partition's history that is already illegal. It ends when `culprit` returns, and
   * contains all operations called by then.
   */
  readonly prefix: readonly Operation<Input, Output>[];
  /** How many operations of the prefix had returned by its end. The others may or may not have taken effect. */
  readonly completed: number;
  /** The operation of the prefix that returns last. Without its result, the prefix is legal. */
  readonly culprit: Operation<Input, Output>;
  /** The longest legal order of operations that the search found in the prefix. */
  readonly order: readonly Operation<Input, Output>[];
  /** The state after that order, as text. */
  readonly state: string;
  /** False if the check reached a limit before it was certain that no shorter prefix is illegal. */
  readonly isShortest: boolean;
}

/** The verdict on a history, and how much work it took. */
export type CheckResult<Input = unknown, Output = unknown> = {
  /** How many operations were checked: all but the failed ones. */
  readonly operations: number;
  readonly partitions: number;
  /** How many steps of the model were tried. */
  readonly steps: number;
} & (
  | { readonly verdict: "ok" }
  /**
   * One violation for each illegal partition, in the order in which their culprits returned. Other partitions may be
   * undecided.
   */
  | { readonly verdict: "illegal"; readonly violations: readonly Violation<Input, Output>[] }
  /** No partition was found to be illegal, but these could not be decided. */
  | {
      readonly verdict: "undecided";
      readonly undecided: readonly { readonly partition: string | undefined; readonly reason: Exhausted }[];
    }
);

interface Partition<Input, Output> {
  readonly name: string | undefined;
  readonly operations: Operation<Input, Output>[];
}

/** How long the calling thread works alone. Shorter checks do not justify the cost of starting threads. */
const ALONE_MS = 1_000;
/** The number of tasks per thread, so that threads that finish early can take over work from slower ones. */
const TASKS_PER_THREAD = 8;
/** How long the check blocks the calling thread before it yields to the event loop. */
const SLICE_MS = 10;

/**
 * Decides whether a history is linearizable (Herlihy & Wing, 1990): whether each operation can be assigned one instant
 * between its call and its return, such that `model` gives the same results in that order. An operation of unknown
 * outcome may have taken effect at any time after its call, or never. A failed operation never took effect.
 *
 * The search is that of Wing & Gong with Lowe's memoisation, one partition at a time. It can take exponential time, so
 * set a limit if anything waits for the verdict. "Undecided" in docs/runtime/checking.md says what makes a history
 * easier to decide.
 *
 * @throws RaftError `ERR_INVALID_HISTORY` for a malformed operation, or one that a built-in model lacks, whatever its
 * outcome, and for a history in which no operation has succeeded; `ERR_INVALID_OPTION` for an invalid option, or if
 * `step` returns what is no state (see {@link Model}); and whatever the model throws.
 */
export async function checkLinearizable<State, Input, Output>(
  history: Iterable<Operation<Input, Output>>,
  model: Model<State, Input, Output>,
  options: CheckOptions = {},
): Promise<CheckResult<Input, Output>> {
  CHECK.check(options);
  checkArgument("checkLinearizable: history", history, HISTORY);
  checkArgument("checkLinearizable: model", model, MODEL);
  const operations = [...history];
  const hasCopies = () => operations.some(({ input, output }) => [input, output].some(hasCopiedInstance));
  const copied = "checkLinearizable: instances changed after they were recorded, so the model saw copies";
  const result = await decide(operations, model, options).catch((cause: unknown) => {
    // Reading a private field of a copy throws a TypeError. The originals would show another history.
    if (!(cause instanceof TypeError) || !hasCopies()) throw cause;
    const message = `${copied}, and it has thrown: ${cause.message}. Record plain data instead.`;
    throw new RaftError("ERR_INVALID_HISTORY", message, { cause });
  });
  if (result.verdict === "illegal" && hasCopies()) {
    const advice = "If it relies on their identity, as with === or a WeakMap, record ids or plain data instead";
    processWarning(new RaftError("ERR_INVALID_HISTORY", `${copied}. ${advice}.`));
  }
  return result;
}

async function decide<State, I, O>(history: Operation<I, O>[], model: Model<State, I, O>, options: CheckOptions) {
  const { signal } = options;
  signal?.throwIfAborted();
  const limits = {
    deadline: now() + (options.timeoutMs ?? Number.POSITIVE_INFINITY),
    maxSteps: options.maxSteps ?? Number.POSITIVE_INFINITY,
  };
  const partitions = split(history, model);
  checkAnySucceeded(history);
  const threads = threadsFor(model, options.threads);
  const aloneMs = threads === 0 ? Number.POSITIVE_INFINITY : options.threads === undefined ? ALONE_MS : 0;
  const untypedModel = model as Model<unknown, I, O>;
  const searched = isBuiltIn(model as Model<never, never, never>) ? untypedModel : forSearch(untypedModel);
  const first = await checkHere(partitions, searched, limits, { signal, until: now() + aloneMs });
  const rest = partitions.slice(first.length);
  const inPool = rest.length > 0 ? await checkInPool(rest, model.name, limits, threads, signal) : [];
  const others = inPool ?? (await checkHere(rest, searched, limits, { signal, until: Number.POSITIVE_INFINITY }));
  return conclude(partitions, [...first, ...others]);
}

/** Without a result to explain, every model allows a history. */
function checkAnySucceeded(history: readonly Operation<unknown, unknown>[]): void {
  if (history.some(({ outcome }) => outcome === "ok")) return;
  const problem =
    history.length === 0
      ? "the history has no operations, so there is nothing to check"
      : `no operation has the outcome ok, among ${history.length}, so there is nothing to check. Look at the calls' errors`;
  throw new RaftError("ERR_INVALID_HISTORY", problem);
}

function threadsFor(model: object, wanted: number | undefined): number {
  if (!isBuiltIn(model as Model<never, never, never>)) return 0;
  return wanted ?? availableParallelism();
}

/** Divides a history into partitions, in the order of their first operations. Leaves out failed operations. */
function split<State, Input, Output>(
  history: Iterable<Operation<Input, Output>>,
  model: Model<State, Input, Output>,
): readonly Partition<Input, Output>[] {
  const partitions = new Map<string | undefined, Operation<Input, Output>[]>();
  const tried = new Set<unknown>();
  let at = 0;
  for (const operation of history) {
    checkOperation(operation, at++);
    const { input } = operation;
    const op = (input as { readonly op?: unknown } | undefined)?.op;
    if (!tried.has(op)) checkSupported(model, input);
    tried.add(op);
    if (operation.outcome !== "failed") append(partitions, model.partition?.(input), operation);
  }
  return Array.from(partitions, ([name, operations]) => ({ name, operations }));
}

function checkOperation({ call, return: end, outcome }: Operation<unknown, unknown>, at: number): void {
  const fail = (message: string) => {
    throw new RaftError("ERR_INVALID_HISTORY", `operation ${at}: ${message}`);
  };
  if (!["ok", "failed", "unknown"].includes(outcome)) {
    fail(`outcome: expected ok, failed or unknown, got ${inspectShort(outcome)}`);
  }
  if (!Number.isFinite(call)) fail(`call: expected a number of nanoseconds, got ${inspectShort(call)}`);
  if (end === undefined && outcome === "ok") fail("return: missing, but its outcome is ok");
  if (end !== undefined && !(end >= call)) fail(`return: expected ${call} or later, got ${inspectShort(end)}`);
}

/**
 * Decides partitions in this thread, sequentially, until the time `until`.
 * @returns the results of those that were decided.
 */
async function checkHere<Input, Output>(
  partitions: readonly Partition<Input, Output>[],
  model: Model<unknown, Input, Output>,
  limits: Limits,
  { signal, until }: { readonly signal: AbortSignal | undefined; readonly until: number },
): Promise<PartitionResult[]> {
  const results: PartitionResult[] = [];
  let sliceBegan = now();
  for (const { operations } of partitions) {
    if (now() >= until) break;
    const checking = checkPartition(operations, model, limits);
    let step = checking.next();
    while (step.done !== true) {
      if (now() >= until) return results;
      if (now() - sliceBegan > SLICE_MS) {
        await nextIteration();
        signal?.throwIfAborted();
        sliceBegan = now();
      }
      step = checking.next();
    }
    results.push(step.value);
  }
  return results;
}

/**
 * Decides partitions in a pool of threads.
 * @returns their results, in the same order; undefined if the threads would not get equal values. A clone of an instance
 * has neither its class nor its private fields, and a proxy has no clone.
 */
async function checkInPool(
  partitions: readonly Partition<unknown, unknown>[],
  name: string,
  limits: Limits,
  threads: number,
  signal: AbortSignal | undefined,
): Promise<readonly PartitionResult[] | undefined> {
  const sent = partitions.map(({ operations }) => operations.map(forThread));
  if (!sent.every((operations) => operations.every(({ input, output }) => isPlainData([input, output]))))
    return undefined;
  // Most checks need no threads, so the pool's module is loaded only here.
  const { startPool } = await import("../../../cluster/threads/pool.ts");
  const needed = Math.min(threads, partitions.length);
  const pool = startPool<Task, TaskResult>("tools/testing/linearizability/worker", needed);
  try {
    const size = Math.ceil(partitions.length / (needed * TASKS_PER_THREAD));
    const tasks = Array.from({ length: Math.ceil(partitions.length / size) }, (_, at) =>
      sent.slice(at * size, (at + 1) * size),
    );
    const results = await Promise.all(tasks.map((task) => pool.run({ name, partitions: task, limits }, signal)));
    return results.flatMap((result) => {
      if ("error" in result) throw fromErrorData(result.error);
      return result;
    });
  } catch (error) {
    signal?.throwIfAborted();
    if (Object(error).name === "DataCloneError") return undefined;
    throw error;
  } finally {
    await pool.destroy();
  }
}

/** What the search reads of an operation. */
function forThread({
  input,
  output,
  call,
  return: end,
  outcome,
}: Operation<unknown, unknown>): Operation<unknown, unknown> {
  return { client: 0, input, output: outcome === "ok" ? output : undefined, call, return: end, outcome };
}

function conclude<Input, Output>(
  partitions: readonly Partition<Input, Output>[],
  results: readonly PartitionResult[],
): CheckResult<Input, Output> {
  const violations: Violation<Input, Output>[] = [];
  const undecided: { partition: string | undefined; reason: Exhausted }[] = [];
  let operations = 0;
  let steps = 0;
  partitions.forEach((partition, at) => {
    const result = results[at];
    operations += partition.operations.length;
    steps += result?.steps ?? 0;
    if (result?.verdict === "undecided") undecided.push({ partition: partition.name, reason: result.reason });
    if (result?.verdict !== "illegal") return;
    const { prefix } = result;
    const pick = (picked: readonly number[]) => picked.flatMap((at) => partition.operations[at] ?? []);
    const [culprit] = pick([prefix.culprit]);
    if (culprit === undefined) return;
    violations.push({
      partition: partition.name,
      prefix: pick(prefix.operations),
      completed: prefix.completed,
      culprit,
      order: pick(prefix.order),
      state: prefix.state,
      isShortest: prefix.isShortest,
    });
  });
  const counts = { operations, partitions: partitions.length, steps };
  violations.sort((one, other) => (one.culprit.return ?? 0) - (other.culprit.return ?? 0));
  if (violations.length > 0) return { verdict: "illegal", ...counts, violations };
  return undecided.length > 0 ? { verdict: "undecided", ...counts, undecided } : { verdict: "ok", ...counts };
}
