import { randomUUID } from "node:crypto";
import { html } from "hono/html";
import { messageOf } from "../../../base/errors/thrown.ts";
import { type Context, urlOf } from "../context.ts";
import { CARRIED, encodeCarried, type Query, type Target } from "../http/params.ts";
import { cut } from "./text.ts";

export type Html = ReturnType<typeof html>;
/** What a template may hold. Strings are escaped. Stored values must pass through view/value.ts first. */
export type Content = Html | string | false | undefined | readonly Content[];

export function link(context: Context, target: Target, label: Content, style = ""): Html {
  return html`<a href="${urlOf(context, target)}" class="${style}">${label}</a>`;
}

/** A link to the preview of an action, for those who may perform it. */
export function actionLink(context: Context, target: Target, label: string, style = ""): Content {
  return context.canWrite && link(context, target, label, `button ${style}`);
}

/** A condition that is in force. @param without the same page without it. */
export function chip(context: Context, without: Target, label: string, value: string): Html {
  return link(context, without, `${label}: “${cut(value, 80)}” ×`, "button chip");
}

/** The parameter `once` identifies this rendering of the form. */
export function postForm(context: Context, [page, query]: Target, content: Content): Content {
  const url = urlOf(context, [page, { once: randomUUID(), ...query }]);
  return context.canWrite && html`<form method="post" action="${url}">${content}</form>`;
}

export function searchForm(context: Context, [page, query = {}]: Target, fields: Content, label: string): Html {
  return html`<form method="get" action="${urlOf(context, [page])}" class="search">${carried(query)}${fields}<button>${label}</button></form>`;
}

export function carried(query: Query): Html {
  return html`<input type="hidden" name="${CARRIED}" value="${encodeCarried(query)}">`;
}

export function input(label: string, name: string, value: string | null, placeholder = ""): Html {
  return html`<label>${label}<input name="${name}" value="${value}" placeholder="${placeholder}" autocapitalize="off"></label>`;
}

/** The parser of HTML drops the first line break, which must not be the text's own. */
export function textarea(label: string, name: string, text: string): Html {
  const rows = Math.min(20, text.split("\n").length + 2);
  return html`<label>${label}<textarea name="${name}" rows="${rows}" spellcheck="false" autocapitalize="off">${text.startsWith("\n") && "\n"}${text}</textarea></label>`;
}

export function tabs(
  context: Context,
  all: readonly (readonly [label: string, target: Target, isCurrent: boolean])[],
): Html {
  const links = all.map(
    ([label, target, isCurrent]) =>
      html`<a href="${urlOf(context, target)}" aria-current="${String(isCurrent)}">${label}</a>`,
  );
  return html`<nav>${links}</nav>`;
}

export function table(headings: readonly string[], rows: readonly (readonly Content[])[], style = ""): Html {
  const head = headings.length > 0 && html`<thead><tr>${headings.map((text) => html`<th>${text}</th>`)}</tr></thead>`;
  const body = rows.map((cells) => html`<tr>${cells.map((cell) => html`<td>${cell}</td>`)}</tr>\n`);
  return html`<div class="table ${style}"><table>${head}<tbody>${body}</tbody></table></div>`;
}

export function badge(text: string, tone = text): Html {
  return html`<span class="badge ${tone}">${text}</span>`;
}

export function note(content: Content): Html {
  return html`<p class="note">${content}</p>`;
}

export function buttons(...content: Content[]): Html {
  return html`<div class="buttons">${content}</div>`;
}

export function failure(error: unknown): Html {
  return html`<p class="notice failing" role="alert">${cut(messageOf(error), 2_000)}</p>`;
}

export function card(title: string, content: Content): Content {
  return content && html`<section><h2>${title}</h2><div class="card">${content}</div></section>\n`;
}

/** A card that shows its own failure, so that the rest of the page still appears. */
export async function loadCard(title: string, content: Promise<Content>): Promise<Content> {
  return card(title, await content.catch(failure));
}
