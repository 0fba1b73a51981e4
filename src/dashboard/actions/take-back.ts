import { html } from "hono/html";
import { invertChanges, type PatchChange } from "../../index.ts";
import type { Context } from "../context.ts";
import { objectIn } from "../data/app.ts";
import { canTakeBack, latestEntries } from "../data/history.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { card } from "../view/elements.ts";
import { plural } from "../view/text.ts";
import { showChanges } from "../view/value.ts";
import type { Action } from "./action.ts";

export const takeBack: Action = {
  name: "take-back",
  back: (context) => ["object", objectIn(context).address],

  async preview(context) {
    const changes = await inverseOfEntry(context);
    const content = [
      html`<p>This is refused if one of the values has changed since. It leaves the call's tasks, timers and other objects alone.</p>`,
      card("What will change", showChanges(changes, 1_000)),
    ];
    return {
      title: `Take back ${plural(changes.length, "change")} to ${objectIn(context).title}?`,
      content,
      confirm: "Take back",
    };
  },

  async run(context, { idempotencyKey }) {
    const { objects, id } = objectIn(context);
    await objects.patch(id, await inverseOfEntry(context), { by: context.by, idempotencyKey });
    return {};
  },
};

async function inverseOfEntry(context: Context): Promise<PatchChange[]> {
  const { objects, id } = objectIn(context);
  const position = Number(required(context.params, "position"));
  const [entry] = await latestEntries(objects, id, 1, position + 1);
  if (entry?.position !== position)
    throw new HttpError(404, `The object has no entry ${position}. It may have expired.`);
  if (!("kind" in entry)) throw entry;
  if (!canTakeBack(entry)) throw new HttpError(409, "Only a change whose values are all recorded can be taken back.");
  return invertChanges(entry.changes);
}
