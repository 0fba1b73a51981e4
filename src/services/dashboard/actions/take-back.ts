import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import { type HistoryEntry, invertChanges, type PatchChange } from "../../../index.ts";
import type { Context } from "../context.ts";
import { type Fields, objectIn, READ } from "../data/app.ts";
import { canTakeBack, differingFrom, findTakeBack, latestEntries } from "../data/history.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { type Content, card } from "../view/elements.ts";
import { showMigration } from "../view/migration.ts";
import { formatPath, showChanges, showTime } from "../view/value.ts";
import type { Action, Preview } from "./action.ts";

export const takeBack: Action = {
  name: "take-back",
  back: (context) => ["object", objectIn(context).address],

  async preview(context) {
    const changes = await inverseOfEntry(context);
    const { objects, id, title } = objectIn(context);
    const refusal = refusalOf(changes);
    if (refusal !== undefined) return impossible(title, refusal);
    const pending = await objects.pendingMigration(id, READ);
    const fields = pending?.migrated ?? (await objects.fields(id, READ));
    if (fields === undefined) return impossible(title, "The object no longer exists.");
    const [recorded, version] = [
      changes[0]?.takesBack?.version,
      pending?.to ?? (await objects.loaded(id, READ))?.version,
    ];
    if (recorded !== undefined && recorded !== version) {
      const reason = `It was recorded in version ${recorded} of the class, and its values may mean something else in version ${version}.`;
      return impossible(title, `${reason} Edit the fields, or call a method.`);
    }
    const earlier = await findTakeBack(objects, id, positionIn(context), changes);
    if (differingFrom(fields, changes, "before").length > 0) return outdated(title, fields, changes, earlier);
    const content = [
      earlier &&
        html`<p class="notice warning">${describeTakeBack(earlier)} A later change has set the same values again, and this would undo that one.</p>`,
      html`<p>This is refused if one of the values has changed or become shared since, or the object was migrated. It leaves the call's tasks, timers and other objects alone.</p>`,
      showMigration(pending, "Taking back stores the migration first, even if it is then refused."),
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

function impossible(title: string, reason: Content): Preview {
  return { title: `This change to ${title} cannot be taken back`, content: html`<p>${reason}</p>`, confirm: undefined };
}

/** Says why the object no longer has the values that the entry has left. */
function outdated(title: string, fields: Fields, changes: readonly PatchChange[], earlier?: HistoryEntry): Preview {
  if (earlier === undefined && differingFrom(fields, changes, "after").length > 0) {
    const changed = fieldsIn(differingFrom(fields, changes, "before"));
    return impossible(
      title,
      `A later change has replaced its value of ${changed}. Take that back first, or edit the fields.`,
    );
  }
  const content = earlier
    ? html`<p>${describeTakeBack(earlier)}</p>`
    : html`<p>The object has its former values again, so there is nothing to change.</p>`;
  return { title: `This change to ${title} was already taken back`, content, confirm: undefined };
}

function describeTakeBack({ by, at }: HistoryEntry): Content {
  return html`It was already taken back ${by && `by ${by} `}at ${showTime(at)}.`;
}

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

function positionIn({ params }: Context): number {
  return Number(required(params, "position"));
}

async function inverseOfEntry(context: Context): Promise<PatchChange[]> {
  const { objects, id } = objectIn(context);
  const position = positionIn(context);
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
