import { HttpError } from "./errors.ts";

/** Someone whom the app has authenticated. Every user can read all data. */
export interface DashboardUser {
  /** The `by` of the user's changes, in 1 to 256 bytes. It is logged and survives erasure, so prefer an account's id. */
  readonly name: string;
  /** Whether the user may change anything. Only `true` allows it. Default false. */
  readonly canWrite?: boolean | undefined;
}

/** What a request says before its body. */
export interface RequestHead {
  readonly method: string;
  header(name: string): string | undefined;
}

/** @throws HttpError unless the user may make this request. */
export function authorize(request: RequestHead, user: unknown): { by: string; canWrite: boolean } {
  // A function has a name too, and Express passes `next` to a handler that is mounted directly.
  const { name, canWrite }: Partial<DashboardUser> = typeof user === "object" && user !== null ? user : {};
  if (typeof name !== "string" || name.trim() === "")
    throw new HttpError(
      401,
      "Sign in first. Your session has expired, or the app has passed no user with a name to the dashboard.",
    );
  if (request.method !== "GET" && request.method !== "HEAD") {
    if (canWrite !== true) throw readOnly();
    checkOrigin(request);
    if (request.method !== "POST") throw new HttpError(405, "The dashboard takes only GET, HEAD and POST.");
  }
  return { by: name, canWrite: canWrite === true };
}

export function readOnly(): HttpError {
  return new HttpError(403, "You have read-only access. Changes need a user with canWrite: true.");
}

/**
 * Sec-Fetch-Site is the browser's own verdict, which holds behind any proxy. It is sent only over HTTPS and to localhost,
 * so Origin is the fallback. A POST with neither does not come from a browser.
 *
 * Another port is another origin. X-Forwarded-Port cannot supply a missing one, since it is often the port of an inner
 * server, and a page at that port of the public host could then send forms.
 *
 * @throws HttpError if the request comes from another origin.
 */
function checkOrigin({ header }: RequestHead): void {
  const site = header("sec-fetch-site");
  if (site === "same-origin" || site === "none") return;
  if (site !== undefined) throw new HttpError(403, "The form was sent from another site.");
  const origin = header("origin");
  const hosts = [header("x-forwarded-host")?.split(",")[0], header("host")].filter((host) => host !== undefined);
  if (origin === undefined || hosts.some((host) => isHostOf(origin, host))) return;
  throw new HttpError(
    403,
    `The form was sent from another site: from "${origin}" to "${hosts[0] ?? ""}". ` +
      "Behind a proxy, use HTTPS, or pass on the browser's host with its port in Host or X-Forwarded-Host. " +
      "In nginx, that is $http_host, since $host has no port.",
  );
}

function isHostOf(origin: string, name: string): boolean {
  if (name === "" || !URL.canParse(origin)) return false;
  const { protocol, host } = new URL(origin);
  return [host, `${host}:${protocol === "https:" ? 443 : 80}`].includes(name.trim().toLowerCase());
}
