import { printed } from "../../../base/errors/thrown.ts";
import { counted, formatDuration } from "../../../base/quantities.ts";
import { type Health, type HealthProblem, warning } from "../../../cluster/monitoring/health-report.ts";
import type { ConsumerInfo } from "../events/consumer-info.ts";
import { MAX_EVENTS } from "../store/events/event-log.ts";

/** A handler that has failed this often on one event is reported before the event is overdue. */
const MANY_FAILURES = 3;

const ERROR_LENGTH = 300;

const ADVICE =
  "The log has its errors. Fix or start its handler, skip an event that it cannot handle, or remove a consumer that you have retired.";

/** A consumer, with what this process knows of its handler. */
export interface WatchedConsumer extends ConsumerInfo {
  /** How often the handler has failed on its current event in this process; undefined if this process does not run it. */
  readonly failures: number | undefined;
  /** The latest of those errors. */
  readonly error?: string | undefined;
}

/** An observation that a consumer had yet to handle the events up to `position`. */
interface Mark {
  readonly position: number;
  readonly time: number;
}

/** Finds the consumers that do not keep up. Events are stored without a time, so a wait counts from the check that first saw it. */
export class ConsumerWatch {
  #marks = new Map<string, Mark>();

  /** @param isAlone whether no other process can run a consumer. */
  check(
    consumers: readonly WatchedConsumer[],
    isAlone: boolean,
    now: number,
    overdueMs: number,
  ): Pick<Health, "problems" | "unseen"> {
    const problems: HealthProblem[] = [];
    const unseen: string[] = [];
    const marks = new Map<string, Mark>();
    for (const consumer of consumers) {
      const { name, next, lag, error } = consumer;
      if (next === undefined) continue;
      const earlier = this.#marks.get(name);
      const mark =
        earlier !== undefined && earlier.position >= next ? earlier : { position: next + lag - 1, time: now };
      marks.set(name, mark);
      const finding = findingOf(consumer, isAlone, now - mark.time, overdueMs);
      const behind = `The consumer ${name} is ${counted(lag, "event")} behind`;
      const advice = error === undefined ? ADVICE : `${ADVICE} Its last attempt threw ${printed(error, ERROR_LENGTH)}`;
      if (finding !== undefined)
        problems.push({ ...warning("consumer-lag", behind + finding, advice), consumer: name });
      else if (consumer.failures === undefined)
        unseen.push(`${behind}. Only the process that runs it now sees whether it fails.`);
    }
    this.#marks = marks;
    return { problems, unseen };
  }
}

/** The end of the message about a consumer that is behind; undefined if that is no problem. */
function findingOf({ failures, lag }: WatchedConsumer, isAlone: boolean, waitedMs: number, overdueMs: number) {
  if (failures === undefined && isAlone) return ", and is not running";
  if (failures !== undefined && failures >= MANY_FAILURES) return `, and has failed ${failures} times on the next one`;
  if (waitedMs > overdueMs) return `, and the next one has waited for at least ${formatDuration(waitedMs)}`;
  return lag > MAX_EVENTS ? ", so events pile up" : undefined;
}
