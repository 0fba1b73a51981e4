import { html } from "hono/html";
import { conclude } from "../actions/flow.ts";
import type { Context } from "../context.ts";
import { required } from "../http/params.ts";
import { note } from "../view/elements.ts";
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
  if (run.state !== "running") return conclude(context, run);
  const title = `In progress: ${run.name}`;
  return page(
    context,
    { title, refreshSeconds: 1 },
    heading(title),
    html`<progress></progress><p role="status">${run.progress}</p>`,
    note("It continues if you leave this page."),
  );
}
