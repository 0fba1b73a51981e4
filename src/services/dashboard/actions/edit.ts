import { createHash } from "node:crypto";
import { inspect } from "node:util";
import { html } from "hono/html";
import { countReferences } from "../../object/plain/count-references.ts";
import type { Context } from "../context.ts";
import { objectIn, READ } from "../data/app.ts";
import { follow, hasEditableParts, isComposite, partsOf, sizeOf } from "../data/parts.ts";
import { editableAs, expected, VALUE_TYPES } from "../data/value-types.ts";
import { HttpError } from "../http/errors.ts";
import { pick, required } from "../http/params.ts";
import { actionLink, buttons, type Content, card, link, note, table, textarea } from "../view/elements.ts";
import { showMigration } from "../view/migration.ts";
import { formatPath, showChanges, showValue } from "../view/value.ts";
import type { Action } from "./action.ts";

const PAGE_SIZE = 50;
const IN_FULL = {
  depth: null,
  maxArrayLength: null,
  maxStringLength: null,
  compact: true,
  breakLength: Number.POSITIVE_INFINITY,
};

/** Replaces a field, or the part of it at the positions in the parameter `at`. All else keeps its value and its type. */
export const edit: Action = {
  name: "edit",
  back: (context) => ["object", objectIn(context).address],

  async form(context, input) {
    const { keys, value, digest, editable, pending } = await readEdited(context);
    const hasParts = hasEditableParts(value);
    const typed =
      editable && input.has("type") ? { type: input.get("type"), text: input.get("value") ?? "" } : editable;
    const options = [...VALUE_TYPES].map(
      ([type, { label }]) => html`<option value="${type}" ${type === typed?.type && "selected"}>${label}</option>`,
    );
    return {
      title: `Edit ${formatPath(keys)} of ${objectIn(context).title}`,
      content: [
        showMigration(pending, "Saving migrates it first, so this form has the migrated value."),
        card("Current value", hasParts ? partTable(context, value) : html`<p>${showValue(value)}</p>`),
        !editable &&
          !hasParts &&
          note(
            "A form cannot hold this value exactly, because of its size or type, or because it is frozen or shared. Call a method, or use patch() in a script.",
          ),
      ],
      fields: typed && [
        textarea("New value", "value", typed.text),
        html`<label>Type<select name="type">${options}</select></label>`,
      ],
      query: { seen: digest },
    };
  },

  async preview(context, input) {
    const edited = await readUnchanged(context);
    const { keys, value, isWithinShared, pending } = edited;
    const { info, title } = objectIn(context);
    const record = info.hasHistory
      ? "The history records it under your name."
      : "The class has no history, so the old value is lost.";
    const change = [
      html`<p>No method checks the new value. ${record}</p>`,
      isWithinShared && html`<p>This is part of a value that several places share, so it changes in all of them.</p>`,
      showMigration(pending, "Saving stores the migration first, and then your value as you typed it."),
      card("What will change", showChanges([{ path: keys, before: value, after: valueIn(input) }], 10_000)),
    ];
    const content = isUntouched(edited, input)
      ? html`<p>The value is the same, so saving changes nothing.</p>`
      : change;
    return { title: `Change ${title}?`, content, confirm: "Save" };
  },

  async run(context, { input, idempotencyKey }) {
    const { objects, id } = objectIn(context);
    const edited = await readUnchanged(context);
    const { keys, value } = edited;
    // Even a patch that changes no value would migrate the object, or fill a hole in an array.
    if (isUntouched(edited, input)) return {};
    await objects.patch(id, [{ path: keys, before: value, after: valueIn(input) }], { by: context.by, idempotencyKey });
    return {};
  },
};

/** The edited value, its path, a digest of both, and its text if a form may replace it. A patch migrates first, so this does too. */
async function readEdited(context: Context) {
  const { objects, id, title } = objectIn(context);
  const field = required(context.params, "field");
  const positions = context.params.get("at")?.split(".").map(Number) ?? [];
  const pending = await objects.pendingMigration(id, READ);
  const fields = pending?.migrated ?? (await objects.fields(id, READ)) ?? {};
  const whole = fields[field];
  const parts = Object.hasOwn(fields, field) ? follow(whole, positions) : undefined;
  if (parts === undefined)
    throw new HttpError(
      409,
      `${title} no longer has this value of ${JSON.stringify(field)}${pending ? " after its migration" : ""}.`,
    );
  const keys = [field, ...parts.map(([key]) => key)];
  const values = [whole, ...parts.map(([, part]) => part)];
  // An index may come to mean another element, so the digest covers all of the outermost one.
  const array = values.slice(0, -1).findIndex(Array.isArray);
  const covered = inspect([keys, values.at(array < 0 ? -1 : array + 1)], IN_FULL);
  const digest = createHash("sha256").update(covered).digest("base64url");
  const value = values.at(-1);
  const references = countReferences(fields);
  const isShared = (part: unknown) => (references.get(part as object) ?? 0) > 1;
  // A text tells neither sharing nor locks. A Date is replaced like a number.
  const contained = isComposite(value) ? [...countReferences(value).keys()] : [];
  const editable = contained.some((part) => isShared(part) || !Object.isExtensible(part))
    ? undefined
    : editableAs(value);
  return { keys, value, digest, editable, pending, isWithinShared: values.slice(0, -1).some(isShared) };
}

function isUntouched({ editable }: Awaited<ReturnType<typeof readEdited>>, input: URLSearchParams): boolean {
  const typed = editableAs(valueIn(input));
  return typed !== undefined && typed.type === editable?.type && typed.text === editable.text;
}

/** The digest covers the time from the form to this read, and the `before` of the patch covers the rest. */
async function readUnchanged(context: Context): ReturnType<typeof readEdited> {
  const edited = await readEdited(context);
  if (edited.digest === required(context.params, "seen") && edited.editable !== undefined) return edited;
  throw new HttpError(
    409,
    "The value has changed since you opened the form, so it was not overwritten. Check its current value.",
  );
}

function valueIn(input: URLSearchParams): unknown {
  const name = required(input, "type");
  const type = VALUE_TYPES.get(name);
  if (type === undefined) throw expected(`one of the types ${[...VALUE_TYPES.keys()].join(", ")}`, name);
  return type.parse(input.get("value") ?? "");
}

function partTable(context: Context, value: object): Content {
  const query = pick(context.params, ["class", "id", "field", "at"]);
  const from = Number(context.params.get("from")) || 0;
  const rows = partsOf(value, from, PAGE_SIZE).map(([key, part], offset) => {
    const at = query.at === undefined ? from + offset : `${query.at}.${from + offset}`;
    return [formatPath([key]), showValue(part, 300), buttons(actionLink(context, ["edit", { ...query, at }], "Edit"))];
  });
  const next = from + PAGE_SIZE;
  return [
    table([], rows, "pairs"),
    next < sizeOf(value) && note(link(context, ["edit", { ...query, from: next }], "Next values")),
  ];
}
