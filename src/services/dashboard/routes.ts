import { Hono } from "hono";
import { messageOf } from "../../base/errors/thrown.ts";
import { ACTIONS } from "./actions/all.ts";
import { begin, perform, review } from "./actions/flow.ts";
import type { Context, Shared } from "./context.ts";
import { TASKS, TIMERS } from "./data/work.ts";
import { authorize } from "./http/access.ts";
import { HttpError, statusOf } from "./http/errors.ts";
import type { Incoming, Respond } from "./http/incoming.ts";
import { parseParams } from "./http/params.ts";
import { activityPage } from "./pages/activity.ts";
import { classPage } from "./pages/class.ts";
import { download } from "./pages/download.ts";
import { objectPage } from "./pages/object.ts";
import { healthJson, overviewPage } from "./pages/overview.ts";
import { progressPage } from "./pages/progress.ts";
import { workPage } from "./pages/work.ts";
import { errorPage, HEADERS, refusalPage } from "./view/layout.ts";

/** Ids, keys and names are always in the query, since browsers and proxies normalize paths such as "..". */
function newRouter() {
  const router = new Hono<{ Bindings: Context }>({ strict: false })
    .get("/", ({ env }) => overviewPage(env))
    .get("/health.json", ({ env }) => healthJson(env))
    .get("/activity", ({ env }) => activityPage(env))
    .get("/tasks", ({ env }) => workPage(env, TASKS))
    .get("/timers", ({ env }) => workPage(env, TIMERS))
    .get("/objects", ({ env }) => classPage(env))
    .get("/objects.csv", ({ env }) => download(env))
    .get("/object", ({ env }) => objectPage(env))
    .get("/progress", ({ env }) => progressPage(env));
  for (const action of ACTIONS) {
    router.get(`/${action.name}`, ({ env }) => begin(env, action));
    router.post(`/${action.name}/review`, ({ env }) => review(env, action));
    router.post(`/${action.name}`, ({ env }) => perform(env, action));
  }
  const missing = "There is no such page. If this should be the overview, set the option basePath to its path.";
  router.notFound(({ env }) => errorPage(env, new HttpError(404, missing)));
  router.onError((error, { env }) => errorPage(env, error));
  return router;
}

/** Every request passes through here, and is authorized before it is routed. */
export function responderOf(shared: Shared): Respond {
  const router = newRouter();
  const route: Respond = async (incoming, user) => {
    const { method, base, path, query, readForm } = incoming;
    const context = { ...shared, ...authorize(incoming, user), base, params: parseParams(query), readForm };
    return router.fetch(new Request(`http://localhost${path}`, { method }), context);
  };
  return async (incoming, user) => {
    const response = await route(incoming, user).catch((error: unknown) => refusalOf(incoming, error));
    for (const [name, value] of Object.entries(HEADERS)) response.headers.set(name, value);
    return response;
  };
}

/** A browser's form gets a page with a way back. Any other request gets text, which a monitor or a script can print. */
function refusalOf({ method, header, base }: Incoming, error: unknown): Response | Promise<Response> {
  const isForm = method === "POST" && header("accept")?.includes("text/html");
  return isForm ? refusalPage(base, error) : new Response(messageOf(error), { status: statusOf(error) });
}
