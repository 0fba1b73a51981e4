import type { Query } from "../fixtures/app.ts";
import { type Fields, failure, type Index } from "../fixtures/thing.ts";

// The manual's rules for indexes: a query filters and sorts all stored objects.

interface Row {
  readonly id: string;
  readonly key: readonly unknown[];
  readonly fields: Fields;
}

/** The documented order of the types after null. The objects are dates. */
const TYPES = ["boolean", "number", "bigint", "object", "string"];

const rankOf = (value: unknown) => (value === null ? -1 : TYPES.indexOf(typeof value));

function compare(one: unknown, other: unknown): number {
  const [left, right] = [one as number, other as number];
  return rankOf(one) - rankOf(other) || Number(left > right) - Number(left < right);
}

/** Compares as many values as `one` has. */
export function compareKeys(one: readonly unknown[], other: readonly unknown[]): number {
  return one.reduce<number>((order, value, at) => order || compare(value, other[at]), 0);
}

export function keysOf({ fields: paths, each }: Index, fields: Fields): unknown[][] {
  const valueAt = (path: string) => path.split(".").reduce<unknown>((value, step) => (value as Fields)?.[step], fields);
  const [first, ...rest] = paths.map(valueAt);
  if (first === undefined) return [];
  return Array.from(each ? (first as Set<unknown>) : [first], (value) => [value, ...rest.map((next) => next ?? null)]);
}

/** @throws `ERR_INDEX_UNAVAILABLE` if a unique index has duplicates. */
export function rowsOf(index: Index, objects: ReadonlyMap<string, { fields: Fields }>): Row[] {
  const rows = [...objects].flatMap(([id, { fields }]) => keysOf(index, fields).map((key) => ({ id, key, fields })));
  rows.sort((one, other) => compareKeys(one.key, other.key) || compare(one.id, other.id));
  const isRepeated = ({ key }: Row, at: number) =>
    at > 0 && !key.includes(null) && compareKeys(key, (rows[at - 1] as Row).key) === 0;
  if (index.unique && rows.some(isRepeated)) throw failure("ERR_INDEX_UNAVAILABLE");
  return rows;
}

export function answer(rows: readonly Row[], { range: { where, from, to, prefix }, reverse, by, sum }: Query) {
  const found = rows.filter(({ key }) => {
    const next = key[where.length];
    if (compareKeys(where, key) !== 0) return false;
    if (prefix !== undefined && !(typeof next === "string" && next.startsWith(prefix))) return false;
    const lone = from === undefined ? to : to === undefined ? from : undefined;
    if (lone !== undefined && lone !== null && rankOf(next) !== rankOf(lone)) return false;
    return (from === undefined || compare(next, from) >= 0) && (to === undefined || compare(next, to) < 0);
  });
  const totalsOf = (some: Row[]) => ({
    count: some.length,
    sum: some.reduce((total, { fields }) => total + Number(fields[sum] ?? 0), 0),
  });
  const groupOf = ({ fields }: Row) => fields[by] ?? null;
  const keys = [...new Set(found.map(groupOf))].sort(compare);
  return {
    ...totalsOf(found),
    groups: keys.map((key) => ({ key: [key], ...totalsOf(found.filter((row) => groupOf(row) === key)) })),
    items: (reverse ? found.toReversed() : found).map(({ id, fields }) => ({ id, fields })),
  };
}
