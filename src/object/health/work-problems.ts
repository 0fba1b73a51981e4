import { queueIn, SINGLETON } from "../common/object-names.ts";
import type { Backlog } from "../store/protocol.ts";
import { MAX_COUNTED_TIMERS } from "../store/timers.ts";
import { counted, durationOf } from "./quantities.ts";
import { type HealthProblem, warning } from "./report.ts";

const FAILED_ADVICE = "Failed work stays until you act. Look at its error, fix the cause, and then retry or cancel it.";

/** The problems of tasks and timers. @param now milliseconds since 1970. */
export function* workProblems(backlog: Backlog, now: number, overdueMs: number): Generator<HealthProblem> {
  const delayOf = (due: number | null) => (due !== null && now - due > overdueMs ? durationOf(now - due) : undefined);
  for (const stored of backlog.queues) {
    const queue = queueIn(stored.object);
    for (const problem of queueProblems(queue, stored, delayOf(stored.nextDue))) yield { ...problem, queue };
  }
  // An earlier owner reports only the totals of all classes.
  const { timers = [{ class: SINGLETON, failed: backlog.failedTimers, nextDue: backlog.nextDue }] } = backlog;
  for (const { class: name, failed, nextDue } of timers) {
    for (const problem of timerProblems(name, failed, delayOf(nextDue))) {
      yield name === SINGLETON ? problem : { ...problem, class: name };
    }
  }
}

/** @param delay by how much its first task is overdue, if it is. */
function* queueProblems(name: string, queue: Backlog["queues"][number], delay: string | undefined) {
  const { pending, failed, isPaused } = queue;
  const tasks = counted(pending, "pending task");
  if (failed > 0) yield warning("tasks-failed", haveFailed(failed, "task", ` of the queue ${name}`), FAILED_ADVICE);
  if (isPaused) {
    yield warning(
      "queue-paused",
      `The queue ${name} is paused, with ${tasks}`,
      "No task of it starts until you resume it.",
    );
  }
  if (delay === undefined) return;
  const advice = isPaused
    ? "Resume the queue."
    : "Check that a process works on the queue and keeps up, and whether its tasks keep failing or hang.";
  yield warning("tasks-overdue", `The queue ${name} is overdue by ${delay}, with ${tasks}`, advice);
}

function* timerProblems(className: string, failed: number, delay: string | undefined) {
  const owner = className === SINGLETON ? "" : ` of the class ${className}`;
  const bound = failed >= MAX_COUNTED_TIMERS ? "At least " : "";
  if (failed > 0) yield warning("timers-failed", bound + haveFailed(failed, "timer", owner), FAILED_ADVICE);
  if (delay === undefined) return;
  const advice = "Look at the errors of the waiting timers, and check that a process with their class runs timers.";
  yield warning("timers-overdue", `A timer${owner} is overdue by ${delay}`, advice);
}

function haveFailed(count: number, noun: string, owner: string): string {
  return `${counted(count, noun)}${owner} ${count === 1 ? "has" : "have"} failed`;
}
