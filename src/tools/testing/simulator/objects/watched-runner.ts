import { isObject } from "../../../../base/is-object.ts";
import { Misuse } from "../../../../encoding/values/refusal.ts";
import { beginCall, endCommand } from "../../../../machine/clock/command-clock.ts";
import type { Catalog } from "../../../../services/object/classes/catalog.ts";
import { SINGLETON } from "../../../../services/object/common/object-names.ts";
import type { QueuedCall } from "../../../../services/object/executor/call-queue.ts";
import type {
  Aside,
  AsideWork,
  Batch,
  Invocation,
  Outcome,
  Peeked,
  Source,
  Visibility,
  Work,
} from "../../../../services/object/runner/runner.ts";
import { ROWS, type Version } from "../../../../services/object/store/protocol.ts";
import { Violation } from "../checks/violation.ts";
import type { Execution, TracedCall } from "./call-checks.ts";
import { InspectedRunner } from "./inspected-runner.ts";
import type { InstanceCheck } from "./instance-check.ts";
import type { Scheduler } from "./scheduler.ts";

/** A method that takes this long ends its batch. */
const SLOW_MS = 1_000;

export interface WatchedRunnerOptions {
  readonly catalog: Catalog;
  readonly cacheBytes: number;
  readonly argument: unknown;
  readonly scheduler: Scheduler;
  readonly check: InstanceCheck;
  /** See `ObjectPlan`. */
  readonly slow: number;
  /** The version that the executor has. */
  readonly version: () => Version;
  /** The calls, by their options. */
  readonly calls: WeakMap<object, TracedCall>;
  /** Called with the methods of each batch. */
  readonly onRun: (methods: readonly string[]) => void;
}

interface Hook {
  /** Called whenever the user's code has returned. */
  onReturn: (() => void) | undefined;
  /** The positions in the batch for which the user's code has run. */
  readonly entered: Set<number>;
}

/** The real runner. Its methods see virtual time and seeded random numbers, and their executions are recorded. */
export class WatchedRunner extends InspectedRunner {
  readonly #options: WatchedRunnerOptions;
  readonly #hook: Hook;
  /** The executions of the batch that ran last. */
  #batch: readonly Execution[] = [];
  /** The objects that the last batch has called or changed. */
  #recent: readonly string[] = [];
  #isInFlight = false;

  constructor(options: WatchedRunnerOptions) {
    const { wallNow, draw } = options.scheduler;
    const hook: Hook = { onReturn: undefined, entered: new Set() };
    let spentMs = 0;
    const enter = <Result>(position: number, code: () => Result): Result => {
      hook.entered.add(position);
      if (draw.chance(options.slow)) spentMs += SLOW_MS;
      // The index selects the random numbers.
      const index = draw.integer(0, 2 ** 20) * 2 ** 32 + draw.integer(0, 2 ** 32 - 1);
      beginCall({ index, time: wallNow() });
      try {
        const result = code();
        hook.onReturn?.();
        return result;
      } finally {
        endCommand();
      }
    };
    super(options.catalog, { argument: options.argument, now: () => spentMs, wallNow, enter }, options.cacheBytes);
    this.#options = options;
    this.#hook = hook;
  }

  override run(work: Work, source?: Source): Batch {
    const { timers, calls } = work;
    const { scheduler } = this.#options;
    const called = calls.map(({ object }) => object);
    this.#sample([...this.#recent, ...called]);
    this.#hook.entered.clear();
    const batch = super.run(work, source);
    for (const [at, [object, , { method, due }]] of timers.entries()) {
      const earlyMs = (due ?? Number.POSITIVE_INFINITY) - scheduler.wallNow();
      if (earlyMs > 0 && this.#hook.entered.has(at))
        scheduler.report(
          new Violation("timers are never early", `${method}() of "${object}" runs ${earlyMs} ms early`),
        );
    }
    this.#isInFlight = batch.effects.length > 0;
    this.#recent = [...called, ...batch.effects.flatMap((effect) => (effect[0] === ROWS ? [effect[1]] : []))];
    this.#batch = this.#record(
      calls,
      batch.outcomes,
      (at) => this.#isInFlight && !batch.independent.includes(at),
      timers.length,
    );
    return batch;
  }

  override keep(): void {
    this.#isInFlight = false;
    super.keep();
  }

  override rollBack(): void {
    this.#isInFlight = false;
    super.rollBack();
  }

  override peek(calls: readonly Invocation[], visibility: Visibility): Peeked {
    // The batch in flight is undone only while the reads run, so that is when the instance is compared. Among many
    // objects, it is not undone in those that it has created.
    const names = this.#options.catalog.has(SINGLETON) && visibility === "committed" ? [SINGLETON] : [];
    const peeked = this.#observing(
      () => this.#sample(names),
      () => super.peek(calls, visibility),
    );
    for (const [at, outcome] of peeked) this.#record(calls.slice(at, at + 1), [outcome], () => false, at);
    return peeked;
  }

  override runAside(work: AsideWork, source?: Source): Aside {
    const aside = super.runAside(work, source);
    this.#record(work.calls, aside.outcomes, () => false, 0);
    return aside;
  }

  /** A command of the last batch's commit is being proposed. */
  committing(commit: Version): void {
    for (const execution of this.#batch) execution.commit = commit;
  }

  /** Compares these objects with the stored rows, unless a batch is in flight. @throws Violation */
  compare(names: readonly string[]): void {
    const { check, version } = this.#options;
    if (!this.#isInFlight) for (const name of names) check.compare(name, this.instanceOf(name), version());
  }

  #sample(names: readonly string[]): void {
    const { check, scheduler, version } = this.#options;
    scheduler.check(() => check.sample(new Set(names), (name) => this.instanceOf(name), version()));
  }

  #observing<Result>(onReturn: Hook["onReturn"], work: () => Result): Result {
    this.#hook.onReturn = onReturn;
    try {
      return work();
    } finally {
      this.#hook.onReturn = undefined;
    }
  }

  /** @param first the position of the first call in its batch. */
  #record(
    calls: readonly Invocation[],
    outcomes: readonly Outcome[],
    isWrite: (at: number) => boolean,
    first: number,
  ): Execution[] {
    const { check, scheduler, version, onRun } = this.#options;
    onRun(calls.slice(0, outcomes.length).map(({ method }) => method));
    return outcomes.map((outcome, at) => {
      const { method, options } = calls[at] as QueuedCall;
      const failure = isObject(outcome) && "thrown" in outcome ? outcome : undefined;
      if (failure?.thrown instanceof Misuse) {
        scheduler.report(new Violation("the machine's own check", `${method}(): ${failure.thrown.message}`));
      }
      check.ran(method);
      const hasRun = this.#hook.entered.has(first + at);
      const execution = { base: version(), isWrite: isWrite(at), hasRun, commit: undefined, outcome };
      this.#options.calls.get(options)?.executions.push(execution);
      return execution;
    });
  }
}
