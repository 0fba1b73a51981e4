import { isObject } from "../../../base/is-object.ts";
import { ENCODED, isPrimitive, isTagged, type Json } from "../../../encoding/values/format.ts";

/*
 * Texts by which values are compared. Two values have the same canonical text if they differ only in the order of
 * properties, in properties that are `undefined`, in which of their parts are shared, or in that one has a dictionary
 * where the other has a plain object. Values that differ in any other way have different texts.
 *
 * Hashes of these texts are stored, so they must never change.
 */

/** A value is written out as a tree if that has at most this many values and characters, and this many levels. */
const MAX_TREE_SIZE = 1 << 22;
const MAX_TREE_HEIGHT = 1_000;
/** The search for equal parts of any other value ends after this many rounds or visits, whichever is later. */
const MIN_ROUNDS = 8;
const MAX_VISITS = 1 << 20;

const IRREGULAR = /"\$":"(ref|undefined|dictionary)"|"encoded":"/;

/** A text of copy.ts with its properties sorted. */
export function sortedText(text: string): string {
  if (!text.includes("{")) return text;
  const sorted = (_: string, json: Json) =>
    isObject(json) && !Array.isArray(json) ? recordOf(Object.entries(json)) : json;
  return JSON.stringify(JSON.parse(text), sorted);
}

/** Whether `sortedText` is certain to give the canonical text. */
export function isRegular(text: string): boolean {
  return text.length <= MAX_TREE_SIZE && !IRREGULAR.test(text);
}

/** The canonical text for a text of copy.ts. */
export function canonicalText(text: string): string {
  return textOf(text, false);
}

/**
 * Like {@link canonicalText}, for values that must be equal as copies. Properties that are `undefined` and dictionaries
 * count. Locks do not, nor does the order of primitive keys in a Map or a Set.
 */
export function exactText(text: string): string {
  return textOf(text, true);
}

function textOf(text: string, isExact: boolean): string {
  const parsed: Json[] = JSON.parse(text);
  const parts = isExact ? parsed.map(withoutLock) : parsed;
  const shared = parts.map((part) => (Array.isArray(part) ? [] : {}));
  for (let id = 1; id < parts.length; id++) {
    Object.defineProperties(shared[id], Object.getOwnPropertyDescriptors(normalize(parts[id], shared, isExact)));
  }
  const root = [normalize(parts[0], shared, isExact)];
  const { size, height } = measure(root, 0, new Map());
  return size <= MAX_TREE_SIZE && height <= MAX_TREE_HEIGHT ? JSON.stringify(root) : graphText(root);
}

/** Removes insignificant differences, and replaces each reference with its target. The result may have cycles. */
function normalize(value: Json, shared: readonly object[], isExact: boolean): Json {
  const json = isExact ? withoutLock(value) : value;
  if (!isObject(json)) return json;
  if (Array.isArray(json)) return json.map((item) => normalize(item, shared, isExact));
  const tagged = isTagged(json) ? json : { $: "Object", of: json };
  const { $: kind, of } = tagged;
  if (kind === "ref") return shared[of as number];
  if (!isObject(of)) return json;
  if (tagged.class?.endsWith(ENCODED) && "encoded" in of) return { ...tagged, of: textOf(String(of.encoded), isExact) };
  if (Array.isArray(of)) return { ...tagged, of: normalize(isExact ? sortedByKey(of, kind) : of, shared, isExact) };
  const entries = Object.entries(of).filter(([, inner]) => isExact || kind === "sparse" || inner?.$ !== "undefined");
  const fields = recordOf(entries.map(([key, inner]) => [key, normalize(inner, shared, isExact)]));
  if (kind !== "Object" && (isExact || kind !== "dictionary")) return { ...tagged, of: fields };
  return isTagged(fields) ? { $: "Object", of: fields } : fields;
}

function withoutLock(json: Json): Json {
  if (!isObject(json) || !isTagged(json) || json.lock === undefined) return json;
  const { lock: _lock, ...tagged } = json;
  return tagged.$ === "Array" ? tagged.of : tagged;
}

/** The entries of a Map or the items of a Set. Those whose keys are objects come first, and keep their order. */
function sortedByKey(entries: readonly Json[], kind: string): readonly Json[] {
  const keyed = entries.map((entry) => {
    const key = kind === "Map" ? (entry as Json[])[0] : entry;
    return [isPrimitive(key) ? JSON.stringify(key) : "", entry] as const;
  });
  return keyed.sort(([one], [other]) => Number(one > other) - Number(one < other)).map(([, entry]) => entry);
}

function recordOf(entries: [string, Json][]): object {
  return Object.fromEntries(entries.sort(([one], [other]) => (one < other ? -1 : 1)));
}

interface Extent {
  readonly size: number;
  readonly height: number;
}

const ENDLESS: Extent = { size: Number.POSITIVE_INFINITY, height: Number.POSITIVE_INFINITY };

/** The extent of a value as a tree, without unfolding it. `size` is at most the length of its text. */
function measure(json: Json, depth: number, known: Map<object, Extent>): Extent {
  if (!isObject(json)) return { size: typeof json === "string" ? json.length + 1 : 1, height: 0 };
  const extent = depth > MAX_TREE_HEIGHT ? ENDLESS : known.get(json);
  if (extent !== undefined) return extent;
  known.set(json, ENDLESS);
  const total = { size: 1, height: 1 };
  for (const [key, child] of Object.entries(json)) {
    const { size, height } = measure(child, depth + 1, known);
    total.size += size + (Array.isArray(json) ? 0 : key.length);
    total.height = Math.max(total.height, height + 1);
  }
  known.set(json, total);
  return total;
}

/**
 * Lists the distinct objects of a graph in breadth-first order, each with the numbers of its children. Equal objects
 * are found by partition refinement, as when an automaton is minimized. That is quadratic for a long chain of similar
 * objects, so it may stop early: the text then also depends on which objects are shared.
 */
function graphText(root: object): string {
  const places = new Map([[root, 0]]);
  const labels: string[] = [];
  const children: number[][] = [];
  // The loop also visits the objects that it adds.
  for (const node of places.keys()) {
    const inner = Object.values(node).filter(isObject);
    for (const child of inner) if (!places.has(child)) places.set(child, places.size);
    children.push(inner.map((child) => places.get(child) as number));
    const entries = Object.entries(node).map(([key, json]) => (isObject(json) ? [key] : [key, json]));
    labels.push(JSON.stringify([Array.isArray(node), entries]));
  }
  const describe = (names: readonly unknown[], groups: readonly number[]) =>
    children.map((inner, at) => `${names[at]}:${inner.map((child) => groups[child])}`);
  let groups = groupsOf(labels);
  for (let round = 0; round < Math.max(MIN_ROUNDS, MAX_VISITS / places.size); round++) {
    const finer = groupsOf(describe(groups, groups));
    if (finer.every((group, at) => group === groups[at]))
      return `#${[...new Set(describe(labels, groups))].join("\n")}`;
    groups = finer;
  }
  return `#${describe(labels, [...places.values()]).join("\n")}`;
}

/** Gives equal texts the same number, in the order in which they first occur. */
function groupsOf(texts: readonly string[]): number[] {
  const numbers = new Map<string, number>();
  return texts.map((text) => numbers.get(text) ?? numbers.set(text, numbers.size).size - 1);
}
