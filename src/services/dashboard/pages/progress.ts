import { html } from "hono/html";
import { conclude } from "../actions/flow.ts";
import { type Context, urlOf } from "../context.ts";
import { required, type Target } from "../http/params.ts";
import { link, note } from "../view/elements.ts";
import { heading, page } from "../view/layout.ts";

/** Follows a long action. Behind a load balancer, only some refreshes reach the process that runs it. */
export function progressPage(context: Context): Promise<Response> {
  const run = context.runs.get(required(context.params, "run"));
  if (run === undefined) {
    const title = "This process does not know the action";
    const advice =
      "It runs in another process, or a restart has ended it. The log says whether it has finished. If not, begin it again.";
    return page(context, { title, refreshSeconds: 2 }, heading(title), note(advice));
  }
  if (run.state !== "running") return conclude(context, run, finishedPage);
  const title = `In progress: ${run.name}`;
  return page(
    context,
    { title, refreshSeconds: 1 },
    heading(title),
    html`<progress></progress><p role="status">${run.progress}</p>`,
    note("It continues if you leave this page."),
  );
}

/** Not a redirect, whose target the script that refreshes the page cannot read. Asking again may reach another process. */
function finishedPage(context: Context, target: Target): Promise<Response> {
  const title = "The action has finished";
  return page(
    context,
    { title, continuesAt: urlOf(context, target) },
    heading(title),
    note(link(context, target, "Continue")),
  );
}
