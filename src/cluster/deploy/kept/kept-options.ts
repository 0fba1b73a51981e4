import { hashOfText } from "../../../machine/release/code-hash.ts";

/*
 * What a directory keeps of a state machine's options: their shape, numbers and booleans. A text may be a secret, so none is
 * kept, and a key only as its hash. The rest comes from today's options, and the result counts only if it has the hash that
 * the log names.
 */

/** One value of the options, as it is stored. */
export type KeptOptions =
  | number
  | boolean
  | null
  | "undefined"
  /** Stands for the value at the same place in today's options. */
  | "today"
  | { readonly items: readonly KeptOptions[] }
  | { readonly fields: readonly (readonly [hashOfKey: string, value: KeptOptions])[] };

/** What is kept of `value`. @param ancestors the objects that contain it, by which a cycle ends. */
export function withoutTexts(value: unknown, ancestors: readonly unknown[] = []): KeptOptions {
  if (value === undefined) return "undefined";
  if (value === null || typeof value === "boolean" || (typeof value === "number" && Number.isFinite(value)))
    return value;
  if (ancestors.includes(value)) return "today";
  const keep = (child: unknown) => withoutTexts(child, [...ancestors, value]);
  if (Array.isArray(value)) return { items: Array.from(value, keep) };
  if (Object.getPrototypeOf(value) !== Object.prototype) return "today";
  return { fields: Object.entries(value).map(([key, child]) => [hashOfText(key), keep(child)]) };
}

/**
 * The inverse of {@link withoutTexts}, as far as `today` has the texts.
 * @param sources the texts of the kept modules. They name the keys that today's options have lost.
 */
export function withTexts(kept: KeptOptions, today: unknown, sources: readonly string[]): unknown {
  let words: Map<string, string> | undefined;
  const wordOf = (hash: string) => {
    words ??= byHash(new Set(sources.flatMap((source) => source.match(/[\p{ID_Continue}$]+/gu) ?? [])));
    return words.get(hash) ?? hash;
  };
  const restore = (kept: KeptOptions, today: unknown): unknown => {
    if (kept === "undefined") return undefined;
    if (kept === "today") return today;
    if (kept === null || typeof kept !== "object") return kept;
    const children = Object(today);
    if ("items" in kept) return kept.items.map((item, at) => restore(item, children[at]));
    const keys = byHash(Object.keys(children));
    const fields = kept.fields.map(([hash, value]) => [keys.get(hash) ?? wordOf(hash), value] as const);
    return Object.fromEntries(fields.map(([key, value]) => [key, restore(value, children[key])]));
  };
  return restore(kept, today);
}

function byHash(texts: Iterable<string>): Map<string, string> {
  return new Map(Array.from(texts, (text) => [hashOfText(text), text]));
}
