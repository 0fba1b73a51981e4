import { createHash } from "node:crypto";
import { html } from "hono/html";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import { type Context, urlOf } from "../context.ts";
import { readOnly } from "../http/access.ts";
import { codeOf, statusOf } from "../http/errors.ts";
import { pick, required, type Target } from "../http/params.ts";
import { buttons, card, carried, failure, link, note, postForm } from "../view/elements.ts";
import { errorPage, heading, page, redirect } from "../view/layout.ts";
import type { Action, Execution } from "./action.ts";
import type { Outcome, StartedAction } from "./started-actions.ts";

// The steps of every action: a form if it needs input, a preview, one logged run, and a redirect.

/** How long a request waits for a long action, before it shows the progress instead. */
const WAIT_MS = 700;
/** The parameters that are names. Others, such as a filter's error, may hold users' data. */
const LOGGED = ["class", "id", "field", "method", "queue", "key", "state", "consumer", "position"];

export function begin(context: Context, action: Action): Promise<Response> {
  if (!context.canWrite) throw readOnly();
  return formPage(context, action, new URLSearchParams());
}

/** Previews what was typed. It is a POST, which keeps the values out of URLs and access logs. */
export async function review(context: Context, action: Action): Promise<Response> {
  const input = await context.readForm();
  return previewPage(context, action, input).catch((error: unknown) => {
    if (statusOf(error) >= 500) throw error;
    return formPage(context, action, input, error);
  });
}

async function formPage(context: Context, action: Action, input: URLSearchParams, error?: unknown): Promise<Response> {
  if (action.form === undefined) return previewPage(context, action, input);
  const { title, content, fields, query } = await action.form(context, input);
  const back = link(context, action.back(context), "Back", "button");
  const target = [`${action.name}/review`, { ...Object.fromEntries(context.params), ...query }] as const;
  return page(
    context,
    { title, status: error === undefined ? 200 : statusOf(error), returnsToForm: error !== undefined },
    heading(title),
    error !== undefined && failure(error),
    content,
    fields
      ? postForm(context, target, [fields, buttons(html`<button class="primary">Review…</button>`, back)])
      : buttons(back),
  );
}

async function previewPage(context: Context, action: Action, input: URLSearchParams): Promise<Response> {
  const { title, content, fields, confirm, isDestructive, query, continuesAt } = await action.preview(context, input);
  const back = link(context, action.back(context), "Back", "button");
  const form = postForm(
    context,
    [action.name, { ...Object.fromEntries(context.params), ...query, counted: undefined }],
    [
      carried(Object.fromEntries(input)),
      fields,
      buttons(html`<button class="primary ${isDestructive && "danger"}">${confirm}</button>`, back),
    ],
  );
  const options = {
    title,
    returnsToForm: action.form !== undefined,
    continuesAt: continuesAt && urlOf(context, continuesAt),
  };
  return page(context, options, heading(title), content, confirm === undefined ? buttons(back) : form);
}

export async function perform(context: Context, action: Action): Promise<Response> {
  const { params, by, runs } = context;
  const input = action.form || action.asksInPreview ? await context.readForm() : new URLSearchParams();
  // The values are a part of the key, so going back and sending other ones is another action.
  const identity = JSON.stringify([required(params, "once"), action.name, by, [...params], [...input]]);
  const idempotencyKey = createHash("sha256").update(identity).digest("base64url");
  const run = runs.once(idempotencyKey, { name: action.name, back: action.back(context) }, (report) =>
    runLogged(context, action, { input, idempotencyKey, report }),
  );
  if (action.isLong) {
    await withTimeout(Promise.allSettled([run.outcome]), WAIT_MS);
    if (run.state === "running") return redirect(context, ["progress", { run: idempotencyKey }]);
  }
  return conclude(context, run);
}

async function runLogged(context: Context, action: Action, execution: Execution): Promise<Outcome> {
  const { app, by, params } = context;
  const names = pick(params, LOGGED);
  const fields = { action: action.name, by, ...names };
  const subject = `dashboard: ${action.name} ${JSON.stringify(names)} by ${JSON.stringify(by)}`;
  // A process that is killed during the action must have left a record.
  if (action.isLong) app.log("info", `${subject} has begun`, fields);
  try {
    const outcome = await action.run(context, execution);
    app.log("info", `${subject} is done`, { ...fields, ...("count" in outcome && { count: outcome.count }) });
    return outcome;
  } catch (error) {
    // The error's message may quote values.
    app.log("warn", `${subject} has failed`, { ...fields, status: statusOf(error), code: codeOf(error) });
    throw error;
  }
}

/** Waits for a run, and answers with its outcome. @param leadOn makes the answer that leads to another page. */
export async function conclude(
  context: Context,
  run: StartedAction,
  leadOn: (context: Context, target: Target) => Response | Promise<Response> = redirect,
): Promise<Response> {
  const back = buttons(link(context, run.back, "Back", "button"));
  try {
    const outcome = await run.outcome;
    if ("result" in outcome)
      return page(
        context,
        { title: outcome.title, returnsToForm: true },
        heading(outcome.title),
        card("Result", outcome.result),
        back,
      );
    const [name, query] = outcome.next ?? run.back;
    return leadOn(context, [name, { ...query, done: outcome.notice ?? run.name, count: outcome.count }]);
  } catch (error) {
    const advice = "The action may have taken effect, or a part of it. Sending the same form again is safe.";
    return errorPage(context, error, statusOf(error) === 503 && note(advice), back);
  }
}
