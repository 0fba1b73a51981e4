import { html } from "hono/html";
import { objectIn, READ } from "../data/app.ts";
import { countWork } from "../data/scans.ts";
import { TASKS, TIMERS } from "../data/work.ts";
import { card, note } from "../view/elements.ts";
import { placeOf, remainsOf } from "../view/purge.ts";
import { continueCount, formatTally } from "../view/work.ts";
import type { Action } from "./action.ts";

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
    const cancel = (pass: string) =>
      context.app.cancelTasks({ origin: address }, { idempotencyKey: `${idempotencyKey} ${pass}` });
    // The tasks go first, since a callback would create the object again. Until it is erased, it can enqueue more.
    report("Cancelling the object's tasks.");
    const count = await cancel("before");
    await objects.erase(id, { by: context.by, idempotencyKey });
    context.runs.forgetEnded();
    report("The object is erased. Cancelling any tasks that it has enqueued meanwhile.");
    return { count: count + (await cancel("after")), next: ["purge"] };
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
