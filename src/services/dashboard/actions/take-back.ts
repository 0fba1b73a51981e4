import { html } from "hono/html";
import { invertChanges, type PatchChange } from "../../../index.ts";
import type { Context } from "../context.ts";
import { objectIn, READ } from "../data/app.ts";
import { canTakeBack, latestEntries } from "../data/history.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { card } from "../view/elements.ts";
import { showMigration } from "../view/migration.ts";
import { plural } from "../view/text.ts";
import { formatPath, showChanges } from "../view/value.ts";
import type { Action } from "./action.ts";

export const takeBack: Action = {
  name: "take-back",
  back: (context) => ["object", objectIn(context).address],

  async preview(context) {
    const changes = await inverseOfEntry(context);
    const { objects, id, title } = objectIn(context);
    const refusal = refusalOf(changes);
    if (refusal !== undefined)
      return {
        title: `This change to ${title} cannot be taken back`,
        content: html`<p>${refusal}</p>`,
        confirm: undefined,
      };
    const content = [
      html`<p>This is refused if one of the values has changed or become shared since, or the object was migrated. It leaves the call's tasks, timers and other objects alone.</p>`,
      showMigration(
        await objects.pendingMigration(id, READ),
        "Taking back stores the migration first, even if it is then refused.",
      ),
      caveatsOf(changes).map((caveat) => html`<p>${caveat}</p>`),
      card("What will change", showChanges(changes, 1_000)),
    ];
    return {
      title: `Take back ${plural(changes.length, "change")} to ${title}?`,
      content,
      confirm: "Take back",
    };
  },

  async run(context, { idempotencyKey }) {
    const { objects, id } = objectIn(context);
    const changes = await inverseOfEntry(context);
    const refusal = refusalOf(changes);
    if (refusal !== undefined) throw new HttpError(409, refusal);
    await objects.patch(id, changes, { by: context.by, idempotencyKey });
    return {};
  },
};

function refusalOf(changes: readonly PatchChange[]): string | undefined {
  const reason = changes.find(({ takesBack }) => takesBack?.refusal)?.takesBack?.refusal;
  const fields = fieldsIn(changes.filter(({ takesBack }) => takesBack?.refusal === reason));
  return (
    reason &&
    `Taking back ${fields} would not make the object exactly what it was: ${reason}. Edit its fields, or call a method.`
  );
}

function fieldsIn(changes: readonly PatchChange[]): string {
  return [...new Set(changes.map(({ path }) => formatPath(path.slice(0, 1))))].join(", ");
}

/** How the result may differ from the object before the entry. */
function caveatsOf(changes: readonly PatchChange[]): string[] {
  if (changes.some(({ takesBack }) => takesBack?.version === undefined)) {
    return [
      "An earlier version of flotilla has recorded this entry, with only its values, so the result may differ from the former object. " +
        "A value that several places shared may be split into copies, and the order of keys and properties may differ. " +
        "If the object was migrated since, the old values are stored without a migration.",
    ];
  }
  const returning = new Map<unknown, number>();
  for (const change of changes) {
    const [field, ...key] = change.path;
    if (key.length > 0 && !("before" in change)) returning.set(field, (returning.get(field) ?? 0) + 1);
  }
  return Array.from(returning, ([field, count]) =>
    count === 1
      ? `The removed entry returns at the end of ${formatPath([field])}, which may not be its former place in the order.`
      : `The removed entries return in their former order. This is refused if ${formatPath([field])} has other entries.`,
  );
}

async function inverseOfEntry(context: Context): Promise<PatchChange[]> {
  const { objects, id } = objectIn(context);
  const position = Number(required(context.params, "position"));
  const [entry] = await latestEntries(objects, id, 1, position + 1);
  if (entry?.position !== position)
    throw new HttpError(404, `The object has no entry ${position}. It may have expired.`);
  if (!("kind" in entry)) throw entry;
  if (!canTakeBack(entry)) {
    const omitted = fieldsIn(entry.changes.filter(({ isOmitted }) => isOmitted));
    const cause = omitted && ` A value of ${omitted} was too large.`;
    throw new HttpError(409, `Only a change whose values are all recorded can be taken back.${cause}`);
  }
  return invertChanges(entry.changes);
}
