import * as v from "valibot";
import { optionsObject } from "../../../base/options/option-names.ts";
import { integerIn } from "../../../base/options/option-types.ts";
import { parseStrictly } from "../../../base/options/parse-strictly.ts";
import { MAX_TIMER_MS } from "../../../timers.ts";
import { asOption } from "../methods/plan-task.ts";
import { type Rate, readRate } from "../schedules/rate.ts";

/** The options of `work`. */
export interface WorkOptions {
  /**
   * How many handlers run at a time in this process, from 1 to 10,000. Default 10. A handler whose attempt has timed
   * out, was cancelled or has lost its lease counts until it ends, for at most ten `timeoutMs` or a minute, whichever is
   * longer.
   */
  readonly concurrency?: number | undefined;
  /** After how many milliseconds an attempt fails, and its `signal` is aborted. Default 60,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * After how many milliseconds without a heartbeat from this process an attempt fails, 100 or more. Default 10,000.
   */
  readonly leaseMs?: number | undefined;
  /** For how many milliseconds `stop()` lets running handlers finish. Default 5,000. */
  readonly stopMs?: number | undefined;
  /**
   * Limits the attempts of the queue's tasks in all processes together, retries included. The store keeps the rate that
   * was declared last, until `null` lifts it. Default: the stored rate stays as it is.
   */
  readonly rate?: Rate | null | undefined;
}

const schema = optionsObject("", {
  concurrency: v.optional(integerIn(1, 10_000), 10),
  timeoutMs: v.optional(integerIn(1, MAX_TIMER_MS), 60_000),
  leaseMs: v.optional(integerIn(100, MAX_TIMER_MS), 10_000),
  stopMs: v.optional(integerIn(0, MAX_TIMER_MS), 5_000),
  rate: v.optional(v.unknown()),
});

/** The options that a running worker uses, with their defaults. */
export type WorkSettings = Omit<v.InferOutput<typeof schema>, "rate">;

/** @throws RaftError `ERR_INVALID_OPTION` */
export function parseWorkOptions(options: WorkOptions): WorkSettings & Pick<WorkOptions, "rate"> {
  const { rate, ...settings } = parseStrictly(schema, options);
  return { ...settings, rate: rate === undefined || rate === null ? rate : asOption("work", () => readRate(rate)) };
}
