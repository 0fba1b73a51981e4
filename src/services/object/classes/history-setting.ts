import { unlessThrown } from "../../../base/errors/thrown.ts";
import { isObject } from "../../../base/is-object.ts";
import { quote } from "../common/limits.ts";

/** What `static history` declares. Entries with a `keepMs` of null never expire. */
export type HistorySetting = false | { readonly keepMs: number | null };

/** The names that show an attempt to set `keepMs`. */
const LIKE_KEEP_MS = /^(keep|retain|retention|ttl|expire|maxage)/i;

/** The value of `static history`. A class may use that name for its own data, also for a getter that throws. */
export function staticHistoryOf(Class: object): unknown {
  return unlessThrown(() => Reflect.get(Class, "history"));
}

/** @returns undefined unless the value is true, false or `{ keepMs }`. */
export function readHistorySetting(value: unknown): HistorySetting | undefined {
  if (typeof value === "boolean") return value && { keepMs: null };
  if (!isObject(value) || namesIn(value).join() !== "keepMs") return undefined;
  const { keepMs = Number.POSITIVE_INFINITY } = value as { readonly keepMs?: unknown };
  if (typeof keepMs !== "number" || !(keepMs > 0)) return undefined;
  return { keepMs: Number.isFinite(keepMs) ? keepMs : null };
}

/** Describes a value that has no effect, but was probably meant as a setting. */
export function ignoredHistory(value: unknown): string[] {
  const isMeant = isObject(value)
    ? namesIn(value).some((name) => LIKE_KEEP_MS.test(name))
    : typeof value === "string" && /^(true|false)$/i.test(value.trim());
  if (!isMeant || readHistorySetting(value) !== undefined) return [];
  const expected = `expected true, false or { keepMs } with a number above 0, got ${quote(value)}`;
  const accepted = "If it is the class's own data, define it as `static get history()`";
  return [`\`static history\` has no effect: ${expected}. ${accepted}`];
}

function namesIn(value: object): string[] {
  return Array.isArray(value) ? [] : Object.keys(value);
}
