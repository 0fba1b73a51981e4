import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import type { Context } from "../context.ts";
import type { Content } from "./elements.ts";

/** What each action reports after its redirect. The URL has only its name and a number, so a link cannot add a text. */
const NOTICES = new Map<string | null, (count: number) => string>([
  ["retry-tasks", (count) => `Retried ${plural(count, "task")}.`],
  ["cancel-tasks", (count) => `Cancelled ${plural(count, "task")}.`],
  ["retry-timers", (count) => `Retried ${plural(count, "timer")}.`],
  ["cancel-timers", (count) => `Cancelled ${plural(count, "timer")}.`],
  ["run-tasks", (count) => `Made ${plural(count, "task")} due now.`],
  ["run-timers", (count) => `Made ${plural(count, "timer")} due now.`],
  ["pause", () => "Paused the queue."],
  ["resume", () => "Resumed the queue."],
  ["skip", () => "Skipped the event."],
  ["edit", () => "Saved the change."],
  ["take-back", () => "Took the entry back."],
  ["erase", (count) => `Erased the object, and cancelled ${plural(count, "task")}. A purge completes the erasure.`],
  [
    "erase-absent",
    (count) =>
      `No object with this id existed. Removed any history and events of it, and cancelled ${plural(count, "task")}.`,
  ],
]);

export function noticeIn({ params }: Context): Content {
  const text = NOTICES.get(params.get("done"))?.(Number(params.get("count")));
  return text && html`<p class="notice ok" role="status">${text}</p>`;
}
