import { html } from "hono/html";
import { messageOf } from "../../../base/errors/thrown.ts";
import type { Context } from "../context.ts";
import { classOf, intendedId, isRepetition, objectIn, READ } from "../data/app.ts";
import { parseList } from "../data/value-types.ts";
import { codeOf, HttpError } from "../http/errors.ts";
import { pick, required } from "../http/params.ts";
import { buttons, card, input as field, link, note, searchForm, table, textarea } from "../view/elements.ts";
import { showValue } from "../view/value.ts";
import type { Action, Form } from "./action.ts";

const REPEATED = "This form was sent before, so the method was not called again. Its result is not stored.";

export const call: Action = {
  name: "call",
  back: (context) =>
    context.params.has("id") && !context.params.has("typed")
      ? ["object", objectIn(context).address]
      : ["objects", pick(context.params, ["class"])],

  async form(context, input) {
    if (!context.params.has("id")) return askForId(context);
    if (!context.params.has("method")) return askForMethod(context);
    const { title } = objectIn(context);
    const fields = textarea('Arguments, as a JSON array such as ["A7", 2]', "args", input.get("args") ?? "[]");
    return { title: `Call ${methodIn(context)}() of ${title}`, fields };
  },

  async preview(context, input) {
    const { info, objects, id, title } = objectIn(context);
    const method = methodIn(context);
    const rows = argumentsIn(input).map((value, at) => [String(at + 1), showValue(value)]);
    const isRead = info.reads.includes(method);
    const effect = isRead
      ? "The method only reads."
      : "The method runs once, with all its effects. This cannot be undone.";
    const exists = await objects.exists(id, READ);
    const absence = `The object does not exist, so the call ${isRead ? "sees a new instance" : "may create it"}.`;
    const content = [
      html`<p>${effect} ${!exists && absence}</p>`,
      card("Arguments", rows.length > 0 && table([], rows, "pairs")),
    ];
    return {
      title: `Call ${method}() of ${title}?`,
      content,
      confirm: "Call",
      query: { existed: exists ? 1 : undefined },
    };
  },

  async run(context, { input, idempotencyKey }) {
    const { objects, id, title } = objectIn(context);
    const method = methodIn(context);
    if (context.params.has("existed") && !(await objects.exists(id, READ)))
      throw new HttpError(409, `${title} no longer exists. To create it again, review the call once more.`);
    const object = objects.get(id, { by: context.by, idempotencyKey, storeResult: false });
    const result = await object[method]?.(...argumentsIn(input)).then(
      (value) => showValue(value, 10_000),
      (error: unknown) => {
        if (isRepetition(error)) return REPEATED;
        throw codeOf(error) ? error : new HttpError(422, `${method}() threw, and changed nothing: ${messageOf(error)}`);
      },
    );
    return { title: `Called ${method}() of ${title}`, result: html`<p>${result}</p>` };
  },
};

function askForId(context: Context): Form {
  const { name } = classOf(context.app, required(context.params, "class"));
  const content = [
    searchForm(context, ["call", { class: name, typed: 1 }], field("Id", "id", ""), "Continue"),
    note("The object need not exist yet."),
  ];
  return { title: `Call a method of ${name}`, content, fields: undefined };
}

async function askForMethod(context: Context): Promise<Form> {
  const { info } = objectIn(context);
  const id = await intendedId(context);
  if (id === "") return askForId(context);
  const methods = info.methods.map((method) =>
    link(context, ["call", { class: info.name, id, method }], `${method}()`, "button"),
  );
  return {
    title: `Call a method of ${info.name} ${id}`,
    content: card("Methods", buttons(methods)),
    fields: undefined,
  };
}

function methodIn(context: Context): string {
  const { info } = objectIn(context);
  const method = required(context.params, "method");
  if (!info.methods.includes(method)) throw new HttpError(404, `${info.name} has no method ${JSON.stringify(method)}.`);
  return method;
}

function argumentsIn(input: URLSearchParams): unknown[] {
  return parseList(input.get("args")?.trim() || "[]");
}
