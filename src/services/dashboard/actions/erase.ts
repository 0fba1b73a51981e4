import { html } from "hono/html";
import { objectIn, READ } from "../data/app.ts";
import { countWork } from "../data/scans.ts";
import { TASKS, TIMERS } from "../data/work.ts";
import { codeOf, HttpError } from "../http/errors.ts";
import { card, note } from "../view/elements.ts";
import { placeOf, remainsOf } from "../view/purge.ts";
import { continueCount, formatTally } from "../view/work.ts";
import type { Action } from "./action.ts";

/** How often an erasure cancels tasks before it gives up on an object that keeps enqueuing more. */
const MAX_PASSES = 10;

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
    const removed = [
      exists ? "The object, with its history and events" : "Any history and events; the object itself does not exist",
      formatTally(timers, "timer"),
      `${formatTally(tasks, "task")} that its methods have enqueued`,
    ];
    const content = [
      html`<p>This cannot be undone. The id and your name stay on record.</p>`,
      card("What will be removed", [
        removed.map((text) => html`<p>${text}</p>`),
        continueCount(context, "erase", tasks),
      ]),
      note("A later call creates the object anew, also one from another object's timer."),
      note(
        "Values that were copied into other objects remain, as do tasks from app.enqueue or an earlier version of flotilla.",
      ),
    ];
    return { title: `Erase ${title}?`, content, confirm: "Erase", isDestructive: true };
  },

  async run(context, { idempotencyKey, report }) {
    const { objects, id, address } = objectIn(context);
    let count = 0;
    for (let pass = 0; pass < MAX_PASSES; pass++) {
      report(pass === 0 ? "Cancelling the object's tasks." : "Cancelling the tasks that it has enqueued meanwhile.");
      // A form that has erased the object must spare later tasks if it is sent again. It gets no further than the first pass.
      const once = { idempotencyKey: pass === 0 ? `${idempotencyKey} before` : undefined };
      count += await context.app.cancelTasks({ origin: address }, once);
      try {
        await objects.erase(id, { by: context.by, idempotencyKey });
      } catch (error) {
        if (codeOf(error) === "ERR_HAS_TASKS") continue;
        throw error;
      }
      context.runs.forgetEnded();
      return { count, next: ["purge"] };
    }
    const problem = `The object is not erased, since it has enqueued new tasks after each of ${MAX_PASSES} cancellations.`;
    throw new HttpError(409, `${problem} Cancel its timers, stop the calls to it, and erase it again.`);
  },
};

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
