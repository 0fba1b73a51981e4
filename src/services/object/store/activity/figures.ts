import { type ActivityQuery, type Figures, MAX_NAMES, OTHER_NAME } from "./format.ts";

// The store applies these functions to logged commands, so their results must never change.

/** Positions in {@link Figures}. */
const COUNT = 2;
const FAILED = 3;
const FAULTS = 4;
const ITEMS = 5;
const DURATIONS = 6;

/** Adds up the figures that have the same kind and name. The result is in the order of those. */
export function merged(all: Iterable<Figures>): Figures[] {
  const byName = new Map<string, Figures>();
  for (const figures of all) {
    const [kind, name] = figures;
    const key = `${kind} ${name}`;
    const before = byName.get(key);
    byName.set(key, before === undefined ? figures : sumOf(before, figures));
  }
  return [...byName.keys()].sort().map((key) => byName.get(key) as Figures);
}

/** Like {@link merged}, but it keeps {@link MAX_NAMES} of each kind: those with the most faults, and then the busiest. */
export function bounded(all: Iterable<Figures>): Figures[] {
  const list = merged(all);
  if (list.length <= MAX_NAMES) return list;
  const kept = new Map<string, number>();
  const ranked = list.sort((one, other) => other[FAULTS] - one[FAULTS] || other[COUNT] - one[COUNT]);
  return merged(
    ranked.map((figures): Figures => {
      const [kind, name, ...numbers] = figures;
      if (name === OTHER_NAME) return figures;
      kept.set(kind, (kept.get(kind) ?? 0) + 1);
      return (kept.get(kind) as number) <= MAX_NAMES ? figures : [kind, OTHER_NAME, ...numbers];
    }),
  );
}

export function matching(all: readonly Figures[], wanted: Pick<ActivityQuery, "kind" | "name">): Figures[] {
  return all.filter(([kind, name]) => kind === (wanted.kind ?? kind) && name === (wanted.name ?? name));
}

function sumOf(one: Figures, other: Figures): Figures {
  const [kind, name, count, failed, faults, items, durations] = one;
  return [
    kind,
    name,
    count + other[COUNT],
    failed + other[FAILED],
    faults + other[FAULTS],
    items | other[ITEMS],
    joined(durations, other[DURATIONS]),
  ];
}

function joined(one: readonly number[], other: readonly number[]): number[] {
  const pairs: number[] = [];
  for (let [at, otherAt] = [0, 0]; at < one.length || otherAt < other.length;) {
    const bucket = Math.min(one[at] ?? Number.POSITIVE_INFINITY, other[otherAt] ?? Number.POSITIVE_INFINITY);
    const [isInOne, isInOther] = [one[at] === bucket, other[otherAt] === bucket];
    if (!isInOne && !isInOther) throw new TypeError(`${bucket} is not a bucket of durations`);
    pairs.push(bucket, (isInOne ? (one[at + 1] as number) : 0) + (isInOther ? (other[otherAt + 1] as number) : 0));
    if (isInOne) at += 2;
    if (isInOther) otherAt += 2;
  }
  return pairs;
}
