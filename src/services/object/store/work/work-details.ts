import { errorGroupOf } from "../../common/error-group.ts";
import { classIn, QUEUE_MARK, queueIn } from "../../common/object-names.ts";
import type { Timer } from "../protocol.ts";
import { groupOf, waitingStateOf } from "./work-filter.ts";
import type { ScheduledWork, WorkDetails } from "./work-protocol.ts";

/** Counts the {@link WorkDetails} of one step. */
export class DetailsCounter {
  #retrying = 0;
  readonly #groups = new Map<string, number>();
  readonly #scheduled = new Map<string, ScheduledWork>();

  add(object: string, work: Timer, now: number): void {
    const group = groupOf(object, work, errorGroupOf);
    if (group !== undefined) this.#groups.set(group, (this.#groups.get(group) ?? 0) + 1);
    const state = waitingStateOf(work, now);
    if (state === "retrying") this.#retrying++;
    if (state === "scheduled") this.#addScheduled(object, work);
  }

  result(asOf: number): WorkDetails {
    const groups = Array.from(this.#groups, ([group, count]) => ({ group, count }));
    const errorGroups = groups.sort((one, other) => other.count - one.count);
    return { asOf, retrying: this.#retrying, errorGroups, scheduled: [...this.#scheduled.values()] };
  }

  #addScheduled(object: string, { method, due, everyMs, cron }: Timer): void {
    const name = `${classIn(object)}/${method}`;
    const { count = 0, repeating = 0, lastDue = 0 } = this.#scheduled.get(name) ?? {};
    this.#scheduled.set(name, {
      filter: object.startsWith(QUEUE_MARK) ? { queue: queueIn(object) } : { class: classIn(object), method },
      count: count + 1,
      repeating: repeating + Number((everyMs ?? cron) !== undefined),
      lastDue: Math.max(lastDue, due as number),
    });
  }
}
