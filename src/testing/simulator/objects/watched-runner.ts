import { beginCommand, endCommand } from "../../../machine/command-clock.ts";
import type { Call } from "../../../object/executor/call-queue.ts";
import type { ObjectClass } from "../../../object/object-class.ts";
import type { Batch, Invocation, Outcome, Work } from "../../../object/runner/runner.ts";
import type { Version } from "../../../object/store/protocol.ts";
import { isObject } from "../../../object/values/format.ts";
import { Misuse } from "../../../object/values/refusal.ts";
import { Violation } from "../checks/violation.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import type { Execution, TracedCall } from "./call-checks.ts";
import { InspectedRunner } from "./inspected-runner.ts";
import type { InstanceCheck } from "./instance-check.ts";
import type { Scheduler } from "./scheduler.ts";

/** A method that takes this long ends its batch. */
const SLOW_MS = 1_000;

/** Options of a {@link WatchedRunner}. */
export interface WatchedRunnerOptions {
  readonly class: ObjectClass;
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
}

/** The real runner. Its methods see virtual time and seeded random numbers, and their executions are recorded. */
export class WatchedRunner extends InspectedRunner {
  readonly #options: WatchedRunnerOptions;
  readonly #hook: Hook;
  /** The executions of the batch that ran last. */
  #batch: readonly Execution[] = [];

  constructor(options: WatchedRunnerOptions) {
    const { world, draw } = options.scheduler;
    const hook: Hook = { onReturn: undefined };
    let spentMs = 0;
    const wallNow = () => Math.floor(BEGIN_MS + world.queue.now);
    const enter = <Result>(_place: number, code: () => Result): Result => {
      if (draw.chance(options.slow)) spentMs += SLOW_MS;
      // The index selects the random numbers.
      const index = draw.integer(0, 2 ** 20) * 2 ** 32 + draw.integer(0, 2 ** 32 - 1);
      beginCommand({ index, time: wallNow() });
      try {
        const result = code();
        hook.onReturn?.();
        return result;
      } finally {
        endCommand();
      }
    };
    super(options.class, { argument: options.argument, now: () => spentMs, wallNow, enter });
    this.#options = options;
    this.#hook = hook;
  }

  override run(work: Work): Batch {
    this.#sample();
    const batch = super.run(work);
    this.#batch = this.#record(work.calls, batch.outcomes, batch.effects.length > 0);
    return batch;
  }

  override peek(calls: readonly Invocation[]): readonly Outcome[] {
    // The batch in flight is undone only while the reads run, so that is when the instance is compared.
    const outcomes = this.#observing(this.#sample, () => super.peek(calls));
    this.#record(calls, outcomes, false);
    return outcomes;
  }

  /** A command of the last batch's commit is being proposed. */
  committing(commit: Version): void {
    for (const execution of this.#batch) execution.commit = commit;
  }

  /** Compares the instance with the stored rows. The executor must be idle. @throws Violation */
  compare(): void {
    this.#options.check.compare(this.instance, this.#options.version());
  }

  readonly #sample = (): void => {
    const { check, scheduler, version } = this.#options;
    scheduler.check(() => check.sample(this.instance, version()));
  };

  #observing<Result>(onReturn: Hook["onReturn"], work: () => Result): Result {
    this.#hook.onReturn = onReturn;
    try {
      return work();
    } finally {
      this.#hook.onReturn = undefined;
    }
  }

  #record(calls: readonly Invocation[], outcomes: readonly Outcome[], isWrite: boolean): Execution[] {
    const { check, scheduler, version, onRun } = this.#options;
    onRun(calls.slice(0, outcomes.length).map(({ method }) => method));
    return outcomes.map((outcome, at) => {
      const { method, options } = calls[at] as Call;
      const failure = isObject(outcome) && "thrown" in outcome ? outcome : undefined;
      if (failure?.thrown instanceof Misuse) {
        scheduler.report(new Violation("the machine's own check", `${method}(): ${failure.thrown.message}`));
      }
      check.ran(method);
      const execution = { base: version(), isWrite, commit: undefined, outcome };
      this.#options.calls.get(options)?.executions.push(execution);
      return execution;
    });
  }
}
