import { createHash } from "node:crypto";
import { html, raw } from "hono/html";
import { type Context, urlOf } from "../context.ts";
import { statusOf } from "../http/errors.ts";
import type { Target } from "../http/params.ts";
import { badge, buttons, type Content, failure, link, tabs } from "./elements.ts";
import { noticeIn } from "./notices.ts";
import { REFRESH } from "./refresh.ts";
import { STYLE } from "./style.ts";

/** A browser cannot go back to the answer to a POST, which it may not store. This turns that entry into a GET of the form. */
const TO_FORM = `history.replaceState(null, "", location.pathname.replace(/\\/review$/, "") + location.search);`;

/** Not a tagged template, since the bundler turns one that ends a script into a call of its own runtime. */
const scriptOf = (source: string) => raw(`<script type="module">${source}</script>`);

const hashOf = (source: string) => `'sha256-${createHash("sha256").update(source).digest("base64")}'`;

/** The headers of every response. */
export const HEADERS = {
  "Content-Security-Policy": [
    "default-src 'none'",
    `style-src ${hashOf(STYLE)}`,
    `script-src ${hashOf(REFRESH)} ${hashOf(TO_FORM)}`,
    "connect-src 'self'",
    "img-src data:",
    "form-action 'self'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join("; "),
  "Cache-Control": "no-store",
  "Cross-Origin-Resource-Policy": "same-origin",
  // With "no-referrer", browsers would send our own forms with the Origin "null".
  "Referrer-Policy": "same-origin",
  "X-Content-Type-Options": "nosniff",
  "X-Frame-Options": "DENY",
};

const SECTIONS = {
  Overview: [""],
  Activity: ["activity"],
  Tasks: ["tasks", { state: "failed" }],
  Timers: ["timers", { state: "failed" }],
  Objects: ["objects"],
} satisfies Record<string, Target>;

interface PageOptions {
  readonly title: string;
  readonly section?: keyof typeof SECTIONS;
  readonly status?: number;
  /** Only for pages without fields to fill in, since a refresh replaces the content. */
  readonly refreshSeconds?: number;
  /** For the answer to a POST: whether going back to it, or reloading it, leads to the action's first page. */
  readonly returnsToForm?: boolean;
  /** The URL that the browser loads next by itself. */
  readonly continuesAt?: string | undefined;
}

export async function page(context: Context, options: PageOptions, ...content: Content[]): Promise<Response> {
  const { title, section, status = 200, refreshSeconds, returnsToForm, continuesAt } = options;
  const sections = Object.entries(SECTIONS).filter(([name]) => name !== "Objects" || context.app.classes().length > 0);
  const refresh =
    refreshSeconds !== undefined &&
    html`${scriptOf(REFRESH)}<noscript><meta http-equiv="refresh" content="${refreshSeconds}"></noscript>`;
  const body = html`<header>
${link(context, [""], "flotilla", "brand")}
${tabs(
  context,
  sections.map(([name, target]) => [name, target, name === section]),
)}
<small>${context.by} ${!context.canWrite && badge("read-only")}</small>
</header>
<main data-refresh="${refreshSeconds}">${noticeIn(context)}${content}</main>`;
  const scripts = [refresh, returnsToForm && scriptOf(TO_FORM)];
  const response = await documentOf(title, status, scripts, body);
  if (continuesAt) response.headers.set("Refresh", `0; url=${continuesAt}`);
  return response;
}

/** The answer to a form that is not authorized. It tells nothing of the app. @param base see `Context`. */
export function refusalPage(base: string, error: unknown): Promise<Response> {
  const back = buttons(html`<a href="${base}/" class="button">Back to the overview</a>`);
  const title = "The request was refused";
  return documentOf(title, statusOf(error), undefined, html`<main>${heading(title)}${failure(error)}${back}</main>`);
}

async function documentOf(title: string, status: number, scripts: Content, body: Content): Promise<Response> {
  const document = await html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="referrer" content="same-origin">
<title>${title} · flotilla</title>
<link rel="icon" href="data:,">
<style>${raw(STYLE)}</style>
${scripts}
</head>
<body>
${body}
</body>
</html>`;
  return new Response(document.toString(), { status, headers: { "Content-Type": "text/html; charset=utf-8" } });
}

export function heading(title: Content, actions?: Content): Content {
  return html`<header><h1>${title}</h1>${actions}</header>`;
}

export function errorPage(context: Context, error: unknown, ...advice: Content[]): Promise<Response> {
  const status = statusOf(error);
  const title = status === 404 ? "Not found" : "That did not work";
  return page(context, { title, status }, heading(title), failure(error), advice);
}

export function redirect(context: Context, target: Target): Response {
  return new Response(null, { status: 303, headers: { Location: urlOf(context, target) } });
}
