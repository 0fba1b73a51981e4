import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { MILLISECONDS } from "../../base/options/option-types.ts";
import type { ObjectHandle } from "../../index.ts";
import { Runs } from "./actions/started-actions.ts";
import { appOf } from "./data/app.ts";
import type { DashboardUser } from "./http/access.ts";
import { fromFetch } from "./http/incoming.ts";
import { type DashboardListenOptions, type DashboardServer, listen } from "./http/listen.ts";
import { handle, type NodeRequest, type NodeResponse } from "./http/node.ts";
import { responderOf } from "./routes.ts";

/** The options of `dashboard`. */
export interface DashboardOptions {
  /**
   * The path of the overview as the browser sees it, such as "/ops". A proxy may strip it from requests. Default: the path
   * at which Express has mounted the handler, or else "/".
   */
  readonly basePath?: string | undefined;
  /** After how many milliseconds work counts as overdue; see `health`. Default 600,000. */
  readonly overdueMs?: number | undefined;
}

/**
 * The dashboard of one app. The caller authenticates each request and passes its user. Without a user who has a name, the
 * answer is 401. A POST gets 403 without `canWrite`, or if it comes from another site.
 */
export interface Dashboard {
  /**
   * Answers a request of node:http, Express, Fastify or Koa. If a parser has read the body, its result must be in
   * `request.body`. It never rejects.
   */
  handle(request: NodeRequest, response: NodeResponse, user: DashboardUser | null | undefined): Promise<void>;
  /** Answers a request of the Fetch API, as in Next.js and Hono. Failures are responses too. */
  fetch(request: Request, user: DashboardUser | null | undefined): Promise<Response>;
  /**
   * Serves the dashboard at a secret URL on 127.0.0.1, until it is closed or the app ends. It ignores `basePath`.
   * @throws RaftError `ERR_INVALID_OPTION`; `ERR_STOPPED` if the app has ended; Node's error if the port cannot be bound.
   */
  listen(options?: DashboardListenOptions): Promise<DashboardServer>;
}

const NAMES = strictOptions<DashboardOptions>("dashboard: ", { basePath: true, overdueMs: MILLISECONDS });

/**
 * Creates the dashboard of an app. It does nothing between requests, except to finish the actions that users have begun.
 * @param app the result of `open`, `openInMemory` or `replicate`.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function dashboard(app: ObjectHandle, options: DashboardOptions = {}): Dashboard {
  NAMES.check(options);
  const { overdueMs } = options;
  const base = options.basePath === undefined ? undefined : parseBasePath(options.basePath);
  const api = appOf(app);
  const respond = responderOf({ app: api, runs: new Runs(), overdueMs });
  return {
    handle: (request, response, user) => handle(request, response, base, (incoming) => respond(incoming, user)),
    fetch: async (request, user) => respond(fromFetch(request, base ?? ""), user),
    listen: (listenOptions = {}) => listen(respond, api.closed(), listenOptions),
  };
}

/** @returns the path as it is in a URL, without a slash at its end. */
function parseBasePath(path: unknown): string {
  if (typeof path !== "string" || /[?#*\\]|\/\//.test(path))
    throw invalidOption("dashboard: basePath", 'a path such as "/ops"', path);
  return new URL(path, "http://localhost").pathname.replace(/\/$/, "");
}
