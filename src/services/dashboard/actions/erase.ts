import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import { objectIn, READ } from "../data/app.ts";
import { countWork, hasNewTasks } from "../data/scans.ts";
import { TASKS, TIMERS } from "../data/work.ts";
import { codeOf, HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { card, note } from "../view/elements.ts";
import { placeOf, remainsOf } from "../view/purge.ts";
import { formatTally } from "../view/work.ts";
import type { Action } from "./action.ts";
import { stillCounting } from "./work.ts";

export const erase: Action = {
  name: "erase",
  isLong: true,
  back: (context) => ["object", objectIn(context).address],

  async preview(context) {
    const { objects, id, address, title } = objectIn(context);
    const [exists, tasks, timers] = await Promise.all([
      objects.exists(id, READ),
      countWork(context.app, TASKS, address, context.params.get("counted")),
      countWork(context.app, TIMERS, address, null),
    ]);
    if (!tasks.isExact) return stillCounting(context, "erase", TASKS, tasks);
    const removed = [
      exists ? "The object, with its history and events" : "Any history and events; the object itself does not exist",
      formatTally(timers, "timer"),
      `${formatTally(tasks, "task")} that its methods have enqueued`,
    ];
    const content = [
      html`<p>This cannot be undone. The id and your name stay on record.</p>`,
      card(
        "What will be removed",
        removed.map((text) => html`<p>${text}</p>`),
      ),
      note("A later call creates the object anew, also one from another object's timer."),
      note(
        "Values that were copied into other objects remain, as do tasks from app.enqueue or an earlier version of flotilla.",
      ),
    ];
    return { title: `Erase ${title}?`, content, confirm: "Erase", isDestructive: true, query: { asOf: tasks.asOf } };
  },

  async run(context, { idempotencyKey, report }) {
    const { app, by, params, runs } = context;
    const { objects, id, address } = objectIn(context);
    const asOf = Number(required(params, "asOf"));
    /** @returns whether the object existed; undefined if it has tasks. */
    const tryErase = () =>
      objects.erase(id, { by, idempotencyKey }).catch((error: unknown) => {
        if (codeOf(error) === "ERR_HAS_TASKS") return undefined;
        throw error;
      });
    // It is tried first, so that no other refusal follows a cancellation, and a form that is sent again spares later tasks.
    let [existed, count] = [await tryErase(), 0];
    if (existed === undefined && !(await hasNewTasks(app, address, asOf))) {
      report("Cancelling the object's tasks.");
      count = await app.cancelTasks({ origin: address, asOf });
      existed = await tryErase();
    }
    if (existed === undefined) throw tasksHaveChanged(count);
    runs.forgetEnded();
    return { count, next: ["purge"], ...(!existed && { notice: "erase-absent" }) };
  },
};

function tasksHaveChanged(cancelled: number): HttpError {
  const problem = "The object is not erased, since a task of it was enqueued or has failed after the preview.";
  const effect =
    cancelled === 0
      ? "Nothing was changed."
      : `That happened after ${plural(cancelled, "task was", "tasks were")} cancelled.`;
  const advice = "Review the erasure again. If this repeats, first cancel its timers and stop the calls to it.";
  return new HttpError(409, `${problem} ${effect} ${advice}`);
}

export const purge: Action = {
  name: "purge",
  isLong: true,
  back: () => [""],

  async preview({ app }) {
    const scope = await app.purgeScope(READ);
    const content = [
      html`<p>A purge removes erased and deleted data from ${placeOf(scope)}. It removes nothing that the app can read, and calls continue meanwhile.</p>`,
      card("What will remain", remainsOf(scope)),
      scope.storage !== "memory" &&
        note(
          "It copies all live data, which can take minutes. If you have several objects to erase, purge once at the end.",
        ),
    ];
    return { title: `Purge ${placeOf(scope)}?`, content, confirm: "Purge" };
  },

  async run({ app }, { report }) {
    report("Looking for stored results.");
    // It is read first, since a result that expires during the purge may stay in the files.
    const scope = await app.purgeScope(READ);
    const purged = await app.purge({ onProgress: ({ message }) => report(message) });
    const remains = remainsOf({ ...scope, hasArchive: purged !== undefined }, purged?.archivedUntil);
    const result = html`<p>What had been erased or deleted before the purge is removed from ${placeOf(scope)}. This remains:</p>${remains}`;
    return { title: "The purge is done", result };
  },
};
