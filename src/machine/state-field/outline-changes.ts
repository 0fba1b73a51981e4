import { pathStep } from "../../base/plain-data.ts";
import { type Initializer, initializerOfKey } from "../../encoding/classes/constructed-fields.ts";
import { describeRename } from "../../encoding/classes/renames.ts";
import { blankOf, entryStep, KINDS, type Kind, type Outline } from "./new-keys.ts";

// Compares the initial states of two releases. Commands reorder an array, so its items are compared as one group. The
// entries of a Map are data: only the values of a key that both have are compared.

/** The objects at one path of both initial states, by their positions. There are several only within an array. */
interface Place {
  /** An expression for the path, and the loops that declare its indexes. */
  readonly path: string;
  readonly loops: string;
  readonly depth: number;
  readonly before: readonly number[];
  readonly now: readonly number[];
  /** The expression that makes the new object, if the source shows it. */
  readonly initializer?: Initializer | undefined;
}

/** What a comparison needs to know of the new release. */
interface NewRelease {
  readonly version: number;
  /** The lowest version whose `migrate` would run. */
  readonly migrating: number;
  /** Set if a gained key counts only where an object literal names it. It has the initializer of `state`. */
  readonly literal: Pick<Place, "initializer"> | undefined;
}

/** By key, what the objects of one place have under it: a position, or null for a primitive. */
type Members = ReadonlyMap<string, readonly (number | null)[]>;

/** By the old and the new kind, an expression that converts `$`. */
const CONVERSIONS: Partial<Record<`${Kind}${Kind}`, string>> = {
  rm: "new Map(Object.entries($))",
  ra: "Object.values($)",
  rs: "new Set(Object.keys($))",
  am: "new Map($.map((item) => [yourKeyOf(item), item]))",
  ar: "Object.fromEntries($.map((item) => [yourKeyOf(item), item]))",
  as: "new Set($)",
  mr: "Object.fromEntries($)",
  ma: "[...$.values()]",
  ms: "new Set($.keys())",
  sa: "[...$]",
};

/** Describes the first change that the stored state would not follow: a renamed key, or another kind of object. */
export function findOutlineChange(
  old: Outline,
  fresh: Outline,
  { version, migrating, literal }: NewRelease,
): string | undefined {
  if (old.keys.length === 0 || fresh.keys.length === 0) return undefined;
  const visited = new Set<number>();
  const places: Place[] = [{ path: "this.state", loops: "", depth: 0, before: [0], now: [0], ...literal }];
  const [oldBlanks, newBlanks] = [new Set(old.blanks), new Set(fresh.blanks)];
  // The loop also visits the places that it adds.
  for (const place of places) {
    const { path, loops, initializer } = place;
    const initializerOf = (key: string) => initializer && initializerOfKey(initializer, key);
    if (place.now.every((position) => visited.has(position))) continue;
    for (const position of place.now) visited.add(position);
    const migration = (step: string) =>
      `declare \`version = ${migrating}\` and \`migrate(from) { if (from < ${migrating}) ${loops}{ ${step} } }\``;
    const [before, now] = [byKind(old, place.before), byKind(fresh, place.now)];
    const conversion = describeConversion(path, [...before.keys()], [...now.keys()], migration);
    if (conversion !== undefined) return conversion;
    for (const [kind, newOnes] of now) {
      const oldOnes = before.get(kind);
      if (oldOnes === undefined || kind === "c") continue;
      const [had, has] = [membersAt(old, oldOnes, kind), membersAt(fresh, newOnes, kind)];
      if (kind === "r") {
        const lost = onlyIn(had, oldOnes.length, has);
        const gained = onlyIn(has, newOnes.length, had).filter((key) => !literal || initializerOf(key));
        const isOnePair = lost.length === 1 && gained.length === 1;
        const rename = describeRename({ owner: path, home: "the initial state", lost, gained, version }, (from, to) =>
          isOnePair
            ? migration(`${path}${pathStep(to)} = ${path}${pathStep(from)}; delete ${path}${pathStep(from)};`)
            : `declare \`version = ${migrating}\`, and copy each stored value to its new key in \`migrate(from)\``,
        );
        if (rename !== undefined) return `${rename}, once there is a new snapshot`;
      }
      for (const [key, values] of has) {
        const inner = { before: objectsAmong(had.get(key) ?? []), now: objectsAmong(values) };
        const step = stepInto(place, kind, key);
        if (inner.before.length > 0 && inner.now.length > 0) {
          places.push({ ...step, ...inner, initializer: initializerOf(key) });
          continue;
        }
        if (kind !== "r" || !had.has(key)) continue;
        const isBlank =
          oldOnes.some((at) => oldBlanks.has(blankOf(at, key))) ||
          newOnes.some((at) => newBlanks.has(blankOf(at, key)));
        const change = isBlank
          ? undefined
          : describeConversion(step.path, kindsAt(old, inner.before), kindsAt(fresh, inner.now), migration);
        if (change !== undefined) return change;
      }
    }
  }
  return undefined;
}

function byKind({ kinds }: Outline, positions: readonly number[]): Map<Kind, number[]> {
  return Map.groupBy(new Set(positions), (position) => kinds[position] as Kind);
}

/** The kinds of the objects at these positions. Without any, the values are primitive. */
function kindsAt(outline: Outline, positions: readonly number[]): Kind[] {
  return positions.length === 0 ? ["p"] : [...byKind(outline, positions).keys()];
}

/** All items of an array have one key. */
function membersAt({ keys }: Outline, positions: readonly number[], kind: Kind): Members {
  const members = new Map<string, (number | null)[]>();
  for (const position of positions) {
    for (const [key, value] of Object.entries(keys[position] ?? {})) {
      members.getOrInsert(kind === "a" ? "" : key, []).push(value);
    }
  }
  return members;
}

/** The keys that all `count` records of one side have, and none of the other. Any other key is optional. */
function onlyIn(side: Members, count: number, other: Members): string[] {
  return [...side].filter(([key, values]) => values.length === count && !other.has(key)).map(([key]) => key);
}

function objectsAmong(values: readonly (number | null)[]): number[] {
  return values.filter((value) => value !== null);
}

function stepInto({ path, loops, depth }: Place, kind: Kind, key: string): Omit<Place, "before" | "now"> {
  if (kind !== "a") return { path: path + (kind === "m" ? entryStep(key) : pathStep(key)), loops, depth };
  const index = depth === 0 ? "i" : `i${depth}`;
  return { path: `${path}[${index}]`, loops: `${loops}for (const ${index} of ${path}.keys()) `, depth: depth + 1 };
}

/** @returns undefined if the two sides have a kind in common. */
function describeConversion(
  path: string,
  before: readonly Kind[],
  now: readonly Kind[],
  migration: (step: string) => string,
): string | undefined {
  const [[from], [to]] = [before, now];
  const isKept = before.some((one) => now.some((other) => KINDS[one] === KINDS[other]));
  if (isKept || from === undefined || to === undefined) return undefined;
  const value = conversionOf(from, to).replace("$", () => path);
  const entry = /^(.*)\.get\((.*)\)$/.exec(path);
  const step = entry === null ? `${path} = ${value};` : `${entry[1]}.set(${entry[2]}, ${value});`;
  return `${path} was ${KINDS[from]} in the initial state, and is now ${KINDS[to]}, but the stored value would stay what it is. Convert it: ${migration(step)}`;
}

/** An expression that converts `$`. It calls a function that the user has to write where no conversion is sure to fit. */
function conversionOf(from: Kind, to: Kind): string {
  const typedArrayOf = (kind: Kind) => /\w+\d+\w*Array$/.exec(KINDS[kind])?.[0];
  const isList = from === "a" || typedArrayOf(from) !== undefined;
  if (isList && typedArrayOf(to) !== undefined) return `${typedArrayOf(to)}.from($)`;
  if (isList && to === "a") return "[...$]";
  return CONVERSIONS[`${from}${to}`] ?? "yourConversion($)";
}
