import { pathStep } from "../../base/plain-data.ts";
import { describeRename } from "../../encoding/classes/renames.ts";
import { entryStep, KINDS, type Kind, type Outline } from "./new-keys.ts";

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
}

/** By key, what the objects of one place have under it: a position, or null for a primitive. */
type Members = ReadonlyMap<string, readonly (number | null)[]>;

/** By the old and the new kind, an expression that converts `$`. */
const CONVERSIONS: Partial<Record<`${Kind}${Kind}`, string>> = {
  rm: "new Map(Object.entries($))",
  ra: "Object.values($)",
  rs: "new Set(Object.keys($))",
  am: "new Map($.map((item) => [item.id, item]))",
  ar: "Object.fromEntries($.map((item) => [item.id, item]))",
  as: "new Set($)",
  mr: "Object.fromEntries($)",
  ma: "[...$.values()]",
  ms: "new Set($.keys())",
  sa: "[...$]",
  ta: "[...$]",
};

/**
 * Describes the first change that the stored state would not follow: a renamed key, or another kind of object.
 * @param version that of the new release.
 * @param migrating the lowest version whose `migrate` would run.
 */
export function findOutlineChange(
  old: Outline,
  fresh: Outline,
  version: number,
  migrating: number,
): string | undefined {
  if (old.keys.length === 0 || fresh.keys.length === 0) return undefined;
  const visited = new Set<number>();
  const places: Place[] = [{ path: "this.state", loops: "", depth: 0, before: [0], now: [0] }];
  // The loop also visits the places that it adds.
  for (const place of places) {
    const { path, loops } = place;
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
        const [lost, gained] = [onlyIn(had, oldOnes.length, has), onlyIn(has, newOnes.length, had)];
        const rename = describeRename({ owner: path, home: "the initial state", lost, gained, version }, (from, to) =>
          migration(`${path}${pathStep(to)} = ${path}${pathStep(from)}; delete ${path}${pathStep(from)};`),
        );
        if (rename !== undefined) return `${rename}, once there is a new snapshot`;
      }
      for (const [key, values] of has) {
        const inner = { before: objectsAmong(had.get(key) ?? []), now: objectsAmong(values) };
        if (inner.before.length > 0 && inner.now.length > 0) places.push({ ...stepInto(place, kind, key), ...inner });
      }
    }
  }
  return undefined;
}

function byKind({ kinds }: Outline, positions: readonly number[]): Map<Kind, number[]> {
  return Map.groupBy(new Set(positions), (position) => kinds[position] as Kind);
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
  const value = (CONVERSIONS[`${from}${to}`] ?? "yourConversion($)").replace("$", () => path);
  const entry = /^(.*)\.get\((.*)\)$/.exec(path);
  const step = entry === null ? `${path} = ${value};` : `${entry[1]}.set(${entry[2]}, ${value});`;
  return `${path} was ${KINDS[from]} in the initial state, and is now ${KINDS[to]}, but the stored value would stay what it is. Convert it: ${migration(step)}`;
}
