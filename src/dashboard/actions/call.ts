import { html } from "hono/html";
import { messageOf } from "../../base/thrown.ts";
import type { Context } from "../context.ts";
import { objectIn, READ } from "../data/app.ts";
import { parseList } from "../data/value-types.ts";
import { codeOf, HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { buttons, card, link, table, textarea } from "../view/elements.ts";
import { showValue } from "../view/value.ts";
import type { Action } from "./action.ts";

export const call: Action = {
  name: "call",
  back: (context) => ["object", objectIn(context).address],

  async form(context, input) {
    const { info, address, title } = objectIn(context);
    if (!context.params.has("method")) {
      const methods = info.methods.map((method) =>
        link(context, ["call", { ...address, method }], `${method}()`, "button"),
      );
      return { title: `Call a method of ${title}`, content: card("Methods", buttons(methods)), fields: undefined };
    }
    const fields = textarea('Arguments, as a JSON array such as ["A7", 2]', "args", input.get("args") ?? "[]");
    return { title: `Call ${methodIn(context)}() of ${title}`, fields };
  },

  async preview(context, input) {
    const { info, objects, id, title } = objectIn(context);
    const method = methodIn(context);
    const rows = argumentsIn(input).map((value, at) => [String(at + 1), showValue(value)]);
    const effect = info.reads.includes(method)
      ? "The method only reads."
      : "The method runs once, with all its effects. This cannot be undone.";
    const exists = await objects.exists(id, READ);
    const content = [
      html`<p>${effect} ${!exists && "The object does not exist, so the call may create it."}</p>`,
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
    const object = objects.get(id, { by: context.by, idempotencyKey });
    const result = await object[method]?.(...argumentsIn(input)).catch((error: unknown) => {
      throw codeOf(error) ? error : new HttpError(422, `${method}() threw, and changed nothing: ${messageOf(error)}`);
    });
    return { title: `Called ${method}() of ${title}`, result: html`<p>${showValue(result, 10_000)}</p>` };
  },
};

function methodIn(context: Context): string {
  const { info } = objectIn(context);
  const method = required(context.params, "method");
  if (!info.methods.includes(method)) throw new HttpError(404, `${info.name} has no method ${JSON.stringify(method)}.`);
  return method;
}

function argumentsIn(input: URLSearchParams): unknown[] {
  return parseList(input.get("args")?.trim() || "[]");
}
