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
    throw new HttpError(401, "Sign in first. The app has passed no user with a name to the dashboard.");
  if (request.method !== "GET" && request.method !== "HEAD") {
    if (canWrite !== true) throw readOnly();
    if (!isSameOrigin(request)) {
      const advice = "Behind a proxy, use HTTPS, or pass on the header Host or X-Forwarded-Host.";
      throw new HttpError(403, `The form was sent from another site. ${advice}`);
    }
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
 */
function isSameOrigin({ header }: RequestHead): boolean {
  const site = header("sec-fetch-site");
  if (site !== undefined) return site === "same-origin" || site === "none";
  const origin = header("origin");
  if (origin === undefined) return true;
  if (!URL.canParse(origin)) return false;
  const { protocol, host } = new URL(origin);
  const own = [header("host"), header("x-forwarded-host")?.split(",")[0]];
  const names = [host, `${host}:${protocol === "https:" ? 443 : 80}`];
  return own.some((name) => name && names.includes(name.trim().toLowerCase()));
}
