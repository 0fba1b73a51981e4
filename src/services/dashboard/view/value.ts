import { inspect } from "node:util";
import { html } from "hono/html";
import { formatCount, formatDuration, plural } from "../../../base/quantities.ts";
import type { PatchChange } from "../../../index.ts";
import { wallNow } from "../../../timers.ts";
import { differencesOf } from "../data/differences.ts";
import { describe, isComposite, partsOf, sizeOf } from "../data/parts.ts";
import { type Content, type Html, note, table } from "./elements.ts";
import { cut } from "./text.ts";

const MAX_DEPTH = 6;
const MAX_PARTS = 50;
/** How many changed parts of one value are shown. */
const MAX_DIFFERENCES = 20;
/** What a part costs besides its text, in characters. */
const PART_LENGTH = 8;

/** A stored value, cut short after about `maxLength` characters. */
export function showValue(value: unknown, maxLength = 1_000): Html {
  return render(value, maxLength).shown;
}

function render(value: unknown, maxLength: number): { shown: Html; isCut: boolean } {
  let [left, isCut] = [maxLength, false];
  const spend = (text: string) => {
    const shown = cut(text, Math.max(left, 40));
    left -= shown.length;
    isCut ||= shown !== text;
    return shown;
  };
  const show = (part: unknown, ancestors: readonly unknown[]): Content => {
    left -= PART_LENGTH;
    if (typeof part === "string") return html`<span class="text">${spend(part)}</span>`;
    if (part instanceof Date) return showDate(part);
    // `inspect` cuts these by itself.
    isCut ||= ArrayBuffer.isView(part) && part.byteLength > MAX_PARTS;
    if (!isComposite(part)) return html`<span class="literal">${spend(describe(part))}</span>`;
    if (ancestors.includes(part)) return "(circular)";
    const isList = Array.isArray(part) || part instanceof Set;
    const path = [...ancestors, part];
    const shown: Content[] = [];
    for (const [key, inner] of partsOf(part, 0, path.length > MAX_DEPTH ? 0 : MAX_PARTS)) {
      if (left <= 0) break;
      const label = !isList && [part instanceof Map ? show(key, path) : spend(String(key)), ": "];
      shown.push([label, show(inner, path)]);
    }
    const omitted = sizeOf(part) - shown.length;
    isCut ||= omitted > 0;
    if (omitted > 0) shown.push(`… ${formatCount(omitted)} more`);
    const name = String(Object.getPrototypeOf(part)?.constructor?.name ?? "Object");
    const list = shown.map((one, at) => [at > 0 && ", ", one]);
    return [name !== "Object" && name !== "Array" && `${name} `, isList ? ["[", list, "]"] : ["{ ", list, " }"]];
  };
  const shown = html`<code>${show(value, [])}</code>`;
  return { shown, isCut };
}

export function showDate(date: Date): Content {
  if (Number.isNaN(date.getTime())) return "Invalid Date";
  const iso = date.toISOString();
  return html`<time datetime="${iso}">${iso.replace("T", " ").replace(/(\.000)?Z/, " UTC")}</time>`;
}

/** A time to the second, and its distance from now. */
export function showTime(date: Date): Content {
  const ms = date.getTime() - wallNow();
  const length = formatDuration(Math.max(Math.abs(ms), 1_000));
  const distance = ms > 0 ? `in ${length}` : `${length} ago`;
  return [showDate(new Date(Math.floor(date.getTime() / 1_000) * 1_000)), html` <small>(${distance})</small>`];
}

export function formatPath(keys: readonly unknown[]): string {
  return keys.map((key) => cut(typeof key === "string" ? key : inspect(key), 80)).join(" › ");
}

/** Where a value is too long to be shown whole, only the parts that have changed are. */
export function showChanges(changes: readonly PatchChange[], maxLength: number): Content {
  const rowOf = (change: PatchChange) => {
    const side = (name: "before" | "after") =>
      name in change
        ? showValue(change[name], maxLength)
        : html`<small>${change.isOmitted ? "not recorded" : "no value"}</small>`;
    return [formatPath(change.path), html`<del>${side("before")}</del> → <ins>${side("after")}</ins>`];
  };
  const rows = changes.slice(0, MAX_PARTS).flatMap((change): Content[][] => {
    const isCut = [change.before, change.after].some((side) => render(side, maxLength).isCut);
    const parts = isCut
      ? differencesOf(change)
          .take(MAX_DIFFERENCES + 1)
          .toArray()
      : [];
    if (parts.length === 0) return [rowOf(change)];
    const more = [formatPath(change.path), html`<small>More parts of it differ.</small>`];
    return parts.map((part, at) => (at < MAX_DIFFERENCES ? rowOf(part) : more));
  });
  const omitted = changes.length - MAX_PARTS;
  return [rows.length > 0 && table([], rows, "pairs"), omitted > 0 && note(`And ${plural(omitted, "more change")}.`)];
}
