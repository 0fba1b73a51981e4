import type { ClassDraw } from "./draw.ts";
import type { Operation, Query } from "./fixtures/app.ts";
import { type Edit, type Index, kindOf, type Release } from "./fixtures/thing.ts";

// Draws the arguments of edits and queries.

const VALUES: Record<string, readonly unknown[]> = {
  code: [null, "A", "a", "B", "b", "c"],
  num: [1, 2, 30],
  any: [
    ...[null, false, true, Number.NEGATIVE_INFINITY, -1.5, -1e-300, 0, 2, 1e300, -256n, -17n, -1n, 0n, 15n, 16n],
    ...[new Date(-1), new Date(0), new Date(1e12), "", "\0", "\0a", "\x01", "a", "a\0", "ab", "😀", "\uffff"],
    ...[undefined, undefined, null, 0, "a"],
  ],
  tags: [..."pqrstu"],
  place: ["Bonn", "Graz", "a", "a\0", null, undefined, 2, 15n, new Date(0)],
  memo: ["m", "n", "initial", "poison"],
  note: ["m", "n"],
  // These are sizes. An object changes its stored form as it grows and shrinks.
  book: [0, 0, 2, 2, 3],
  bulk: [0, 1, 2, 3],
  pad: [0, 0, 0, 3_000, 9_000],
};

/** These are rare, since every later call pays for them. */
const LARGE_SIZES: Record<string, readonly number[]> = { book: [140], bulk: [300, 301] };

export function drawValue(draw: ClassDraw, field: string): unknown {
  const kind = kindOf(field);
  return draw.any((draw.chance(0.03) && LARGE_SIZES[kind]) || VALUES[kind] || [1, 2, 3]);
}

/** A call that edits the first object, and perhaps up to two of the others. */
export function drawEdit(draw: ClassDraw, release: Release, [id, ...others]: readonly string[]): Operation {
  const indexed = Object.values(release.indexes).flatMap(({ fields }) =>
    fields.filter((path) => release.fields.includes(path)),
  );
  const drawOne = (): Edit => {
    const field = draw.pick(["pad", "bulk", "memo", "note", ...release.fields, ...indexed]);
    const isOptional = /^(code|num|any|note)/.test(field) && !release.mirrors.some(([old]) => old === field);
    return isOptional && draw.chance(0.15) ? [field] : [field, drawValue(draw, field)];
  };
  const drawEdits = () => [...new Map([drawOne(), drawOne(), drawOne()].map((edit) => [edit[0], edit])).values()];
  const writes = others.slice(0, draw.pick([0, 0, 0, 1, 2])).map((other) => [other, drawEdits()]);
  return ["call", id, "edit", drawEdits(), writes, draw.chance(0.1)];
}

export function drawQuery(draw: ClassDraw, release: Release, { fields }: Index, objects: number): Query {
  const valueAt = (at: number) => drawValue(draw, fields[at] as string) ?? null;
  const fieldOf = (kind: string) => draw.any(release.fields.filter((field) => kindOf(field) === kind)) ?? "edits";
  const where = draw.chance(0.25) ? [valueAt(0)] : [];
  const isBounded = (share: number) => where.length < fields.length && draw.chance(share);
  const range = {
    where,
    ...(isBounded(0.25) && { from: valueAt(where.length) }),
    ...(isBounded(0.25) && { to: valueAt(where.length) }),
    ...(isBounded(0.15) && { prefix: draw.pick(["", "a", "\0"]) }),
  };
  const limit = objects > 100 ? 700 : draw.pick([1, 2, 100]);
  return { range, reverse: draw.chance(0.5), limit, by: fieldOf("code"), sum: fieldOf("num") };
}
