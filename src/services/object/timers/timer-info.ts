import type { ErrorDetails } from "../../../base/errors/thrown.ts";
import { deserialize } from "../../../encoding/values/copy.ts";
import { classesOf } from "../classes/description.ts";
import { classIn, idIn } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { allTimers } from "../executor/store-reads.ts";
import type { KeyedTimer } from "../store/protocol.ts";

/** Names a timer. */
export interface TimerAddress {
  /** The name of its object's class, as in `open`. It and `id` are empty for the object of `replicate`. */
  readonly class: string;
  readonly id: string;
  readonly key: string;
}

/** A call that was scheduled. `code`, `cause` and `errors` are those of its last error. */
export interface TimerInfo extends TimerAddress, ErrorDetails {
  readonly method: string;
  readonly args: readonly unknown[];
  /** The time of its next attempt; undefined if all attempts have failed. */
  readonly due: Date | undefined;
  /** Its interval in milliseconds, if it repeats. */
  readonly every: number | undefined;
  /** Its cron expression and time zone, if it has them. */
  readonly cron?: string | undefined;
  readonly timeZone?: string | undefined;
  /** How many attempts have failed in a row. */
  readonly failures: number;
  /** What the last of them threw, as text. */
  readonly error: string | undefined;
}

/** The timers of an object or, without one, all that have failed permanently. Each page is read linearizably. */
export async function* readTimers(
  { session, descriptions }: FeatureHost,
  object: string | undefined,
): AsyncGenerator<TimerInfo, void, undefined> {
  for await (const timer of allTimers(session, { ask: "timers", object, from: "" })) {
    const [name, , { given }] = timer;
    yield timerInfoOf(timer, deserialize(given, classesOf(descriptions, classIn(name))) as unknown[]);
  }
}

export function timerInfoOf([name, key, timer]: KeyedTimer, args: readonly unknown[]): TimerInfo {
  const { method, due, everyMs, cron, timeZone, failures = 0, error, errorDetails } = timer;
  return {
    class: classIn(name),
    id: idIn(name),
    key,
    method,
    args,
    due: due === null ? undefined : new Date(due),
    every: everyMs,
    ...(cron !== undefined && { cron, timeZone }),
    failures,
    error,
    ...errorDetails,
  };
}
