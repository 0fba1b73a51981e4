import { isDeepStrictEqual } from "node:util";
import type { PatchChange } from "../../../index.ts";
import { describe, isComposite, type Part } from "./parts.ts";

/** Below this depth, values count as different, and are shown whole. */
const MAX_DEPTH = 64;
/** How many equal characters are shown on each side of a difference. */
const CONTEXT = 20;

type Path = PatchChange["path"];
/** The pairs that were compared. Each is compared once, so cycles end, and shared parts cost nothing more. */
type Visited = Map<unknown, Set<unknown>>;

/** The smallest parts in which two values differ, each with its path. A path may end with a place in a text, such as "line 23". */
export function* differencesOf(change: PatchChange, visited: Visited = new Map()): Generator<PatchChange> {
  const { path, before, after } = change;
  if (isComposite(before) && isComposite(after) && !isFirstVisit(visited, before, after)) return;
  if (!("before" in change && "after" in change) || path.length > MAX_DEPTH || !isAlike(before, after)) yield change;
  else if (typeof before === "string") yield* inTexts(path, before, after as string);
  else if (ArrayBuffer.isView(before))
    yield* inLists(elementsOf(before), elementsOf(after), (at) => [...path, at], visited);
  else if (Object(before) !== before || before instanceof Date) yield change;
  else if (!isComposite(before)) yield* inTexts(path, describe(before), describe(after));
  else if (isDense(before) && isDense(after)) yield* inLists(before, after, (at) => [...path, at], visited);
  else yield* inEntries(path, new Map(entriesOf(before)), new Map(entriesOf(after as object)), visited);
}

/** Equal elements at the end are passed over, so that an insertion is one difference. */
function* inLists(
  before: readonly unknown[],
  after: readonly unknown[],
  pathOf: (at: number) => Path,
  visited?: Visited,
) {
  const [start, end] = equalEnds(before, after, isSame);
  for (let at = start; at < Math.max(before.length, after.length) - end; at++) {
    const [had, has] = [at < before.length - end, at < after.length - end];
    if (had && has && isSame(before[at], after[at])) continue;
    yield* differencesOf(
      { path: pathOf(at), ...(had && { before: before[at] }), ...(has && { after: after[at] }) },
      visited,
    );
  }
}

function* inEntries(path: Path, before: Map<unknown, unknown>, after: Map<unknown, unknown>, visited: Visited) {
  const keys = [[...before.keys()], [...after.keys()]] as const;
  // The keys of two copies are different objects, so such entries are compared by position.
  if (keys.flat().some((key) => Object(key) === key))
    return yield* inLists([...before], [...after], (at) => [...path, at], visited);
  for (const key of new Set(keys.flat())) {
    const [had, has] = [before.has(key), after.has(key)];
    if (had && has && isSame(before.get(key), after.get(key))) continue;
    const sides = { ...(had && { before: before.get(key) }), ...(has && { after: after.get(key) }) };
    yield* differencesOf({ path: [...path, key], ...sides }, visited);
  }
  const kept = [keys[0].filter((key) => after.has(key)), keys[1].filter((key) => before.has(key))] as const;
  yield* inLists(...kept, (at) => [...path, `key ${at + 1} in order`]);
}

function* inTexts(path: Path, before: string, after: string): Generator<PatchChange> {
  if (before.includes("\n") || after.includes("\n"))
    return yield* inLists(before.split("\n"), after.split("\n"), (at) => [...path, `line ${at + 1}`]);
  const [start, end] = equalEnds(before, after, Object.is).map((equal) => Math.max(0, equal - CONTEXT)) as [
    number,
    number,
  ];
  const excerptOf = (text: string) => {
    const part = text.slice(start, text.length - end).replace(/^\p{Surrogate}|\p{Surrogate}$/gu, "");
    return `${start > 0 ? "…" : ""}${part}${end > 0 ? "…" : ""}`;
  };
  yield { path, before: excerptOf(before), after: excerptOf(after) };
}

/** How many elements are equal at the start, and how many of the others at the end. */
function equalEnds(one: ArrayLike<unknown>, other: ArrayLike<unknown>, isEqual: (a: unknown, b: unknown) => boolean) {
  const length = Math.min(one.length, other.length);
  let [start, end] = [0, 0];
  while (start < length && isEqual(one[start], other[start])) start++;
  while (start + end < length && isEqual(one[one.length - 1 - end], other[other.length - 1 - end])) end++;
  return [start, end] as const;
}

/** Unlike `isDeepStrictEqual`, it sees the order of keys, and private data that a value's own text shows. */
function isSame(one: unknown, other: unknown, visited: Visited = new Map(), depth = 0): boolean {
  if (Object(one) !== one) return Object.is(one, other);
  if (depth > MAX_DEPTH || !isAlike(one, other)) return false;
  if (!isComposite(one)) return isDeepStrictEqual(one, other) && describe(one) === describe(other);
  if (!isFirstVisit(visited, one, other)) return true;
  const [own, others] = [entriesOf(one).flat(), entriesOf(other as object).flat()];
  return own.length === others.length && own.every((part, at) => isSame(part, others[at], visited, depth + 1));
}

function isFirstVisit(visited: Visited, one: unknown, other: unknown): boolean {
  const partners = visited.get(one) ?? new Set();
  if (partners.has(other)) return false;
  visited.set(one, partners.add(other));
  return true;
}

function isAlike(one: unknown, other: unknown): boolean {
  return one != null && other != null && Object.getPrototypeOf(one) === Object.getPrototypeOf(other);
}

/** As in the history, the members of a Set are keys with the value true. */
function entriesOf(value: object): Part[] {
  if (value instanceof Set) return Array.from(value, (member) => [member, true]);
  return value instanceof Map ? [...value] : Object.entries(value);
}

function isDense(value: unknown): value is unknown[] {
  return Array.isArray(value) && Object.keys(value).length === value.length;
}

function elementsOf(view: unknown): unknown[] {
  return Array.from(view as ArrayLike<unknown>);
}
