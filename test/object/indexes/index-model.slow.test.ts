import fc from "fast-check";
import { expect, test } from "vitest";
import { type FindOptions, type IndexValue, objectOf } from "../../../src/index.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// Every query is compared with filtering and sorting a plain copy of all objects.

type Fields = { a?: unknown; b?: unknown; u?: unknown; nested?: { c?: unknown }; pad?: string; items?: unknown };
type Write = readonly [id: string, fields: Fields];

const INDEXES = { ab: ["a", "b"], c: ["nested.c"], u: { fields: ["u"], unique: true } };
type Name = keyof typeof INDEXES;
const pathsOf = (name: Name) => (name === "u" ? INDEXES.u.fields : INDEXES[name]);

/** In the documented order. */
const VALUES: readonly IndexValue[] = [
  ...[null, false, true, Number.NEGATIVE_INFINITY, -1.5, -1e-300, 0, 2, 1e300, -256n, -17n, -1n, 0n, 15n, 16n],
  ...[new Date(-1), new Date(0), new Date(1e12), "", "\0", "\0a", "\x01", "a", "a\0", "ab", "😀", "\uffff"],
];
const rankOf = (value: unknown) =>
  VALUES.findIndex((other) =>
    value instanceof Date ? other instanceof Date && +other === +value : other === (value ?? null),
  );

function release(names: readonly Name[]) {
  return class Cell {
    static indexes = Object.fromEntries(names.map((name) => [name, INDEXES[name]]));
    write([[, fields], ...others]: readonly [Write, ...Write[]], fails: boolean): void {
      Object.assign(this, fields);
      for (const other of others) objectOf(Cell, other[0]).write([other], false);
      if (fails) throw new Error("as planned");
    }
  };
}

const value = fc.oneof(fc.constantFrom(...VALUES), fc.constantFrom(null, 0, "a"));
const field = fc.option(value, { nil: undefined });
const id = fc.constantFrom("0", "1", "10", "2", "a", "é", "f300", "f599");
const fields = fc.record(
  {
    a: field,
    b: field,
    u: fc.constantFrom(null, undefined, 0, 2, "a"),
    nested: fc.record({ c: field }),
    items: fc.constantFrom(0, 2, 300).chain((size) => {
      const items = Array.from({ length: size }, (_, at) => ({ at }));
      return fc.constantFrom<unknown>(new Set(items), { map: new Map(items.map((item) => [item.at, item])), items });
    }),
    pad: fc.constantFrom("", "x".repeat(3_000), "y".repeat(9_000)),
  },
  { requiredKeys: [] },
);
const names = fc.subarray<Name>(["ab", "c", "u"]);
const call = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({ writes: fc.array(fc.tuple(id, fields), { minLength: 1, maxLength: 3 }), fails: fc.nat(5) }),
  },
  fc.record({ deletes: id }),
);
const query = fc.record({
  name: fc.constantFrom<Name>("ab", "ab", "c", "u"),
  where: fc.array(value, { maxLength: 1 }),
  bounds: fc.record({ from: value, to: value, prefix: fc.constantFrom("", "a", "\0") }, { requiredKeys: [] }),
  reverse: fc.boolean(),
  limit: fc.constantFrom(1, 2, 100),
});
const step = fc.record({
  /** A process that is replaced, perhaps during a build. */
  deploy: fc.option(names),
  calls: fc.array(fc.tuple(fc.nat(1), call), { maxLength: 6 }),
  queries: fc.array(query, { maxLength: 3 }),
});

function valueAt(object: Fields, path: string): unknown {
  return path === "nested.c" ? object.nested?.c : object[path as "a"];
}

function expected(model: Map<string, Fields>, name: Name, { where = [], from, to, prefix, reverse }: FindOptions) {
  const rows = [...model].map(([id, object]) => ({ id, key: pathsOf(name).map((path) => valueAt(object, path)) }));
  const found = rows.filter(({ key }) => {
    const next = key[where.length];
    if (key[0] === undefined || where.some((fixed, at) => rankOf(fixed) !== rankOf(key[at]))) return false;
    if (prefix !== undefined && !(typeof next === "string" && next.startsWith(prefix))) return false;
    return (from === undefined || rankOf(next) >= rankOf(from)) && (to === undefined || rankOf(next) < rankOf(to));
  });
  const order = (at: number, one: unknown[], other: unknown[]) => rankOf(one[at]) - rankOf(other[at]);
  found.sort(
    (one, other) => order(0, one.key, other.key) || order(1, one.key, other.key) || (one.id < other.id ? -1 : 1),
  );
  return (reverse ? found.reverse() : found).map(({ id }) => ({ id, fields: model.get(id) }));
}

function duplicatesIn(model: Map<string, Fields>): number {
  const keys = [...model.values()].map(({ u }) => u).filter((key) => key != null);
  return keys.length - new Set(keys).size;
}

test("queries equal filtering and sorting, through throws, conflicts, deletions, interrupted builds and other releases", async () => {
  const property = fc.asyncProperty(fc.nat(4), fc.array(step, { maxLength: 8 }), async (size, steps) => {
    const cluster = new MemoryCluster();
    const start = (declared: readonly Name[], cacheBytes: number) =>
      cluster.openMany({ Cell: release(declared) }, { cacheBytes });
    const apps = [await start([], 0), await start([], 1 << 20)] as const as [
      Awaited<ReturnType<typeof start>>,
      Awaited<ReturnType<typeof start>>,
    ];
    const model = new Map<string, Fields>();
    const defined = new Set<Name>();
    // A build of this many objects takes several steps.
    for (let at = 0; at < (size === 0 ? 1_100 : 0); at++) model.set(`f${at}`, { b: 0 });
    await Promise.all([...model].map((write) => apps[1].Cell.get(write[0]).write([write], false)));
    for (const { deploy, calls, queries } of steps) {
      const isChecked = defined.has("u") && size > 0 && duplicatesIn(model) === 0;
      if (deploy !== null) {
        await (await start(deploy, 0)).stop();
        for (const name of deploy) defined.add(name);
      }
      // The calls of the two processes race, so each runs its own on objects that the other leaves alone.
      const owner = (name: string) => (name.length === 1 ? 0 : 1);
      const own = calls.flatMap(([at, made]): { at: number; deletes?: string; writes: Write[]; fails: number }[] => {
        if ("deletes" in made) return [{ at: owner(made.deletes), ...made, writes: [] as Write[], fails: 1 }];
        const writes = [...new Map(made.writes.filter(([name]) => owner(name) === at))];
        return writes.length === 0 ? [] : [{ at, ...made, writes }];
      });
      const outcomes = await Promise.allSettled(
        own.map(({ at, deletes, writes, fails }) => {
          const cells = apps[at as 0].Cell;
          return deletes === undefined
            ? cells.get(writes[0]?.[0] ?? "").write(writes as [Write], fails === 0)
            : cells.delete(deletes);
        }),
      );
      const others = [...model.values(), ...own.flatMap((made) => made.writes.map((write) => write[1]))];
      for (const [at, { deletes, writes }] of own.entries()) {
        const outcome = outcomes[at];
        if (outcome?.status === "rejected") {
          expect(outcome.reason.code ?? outcome.reason.message).toMatch(/^(as planned|ERR_DUPLICATE_KEY)$/);
          if (outcome.reason.code === undefined) continue;
          const keys = writes.map(([, { u }]) => u).filter((key) => key != null);
          expect(keys.some((key) => others.filter(({ u }) => u === key).length > 1)).toBe(true);
        } else if (deletes !== undefined) model.delete(deletes);
        else
          for (const [name, changed] of writes)
            if (Object.keys(changed).length > 0) model.set(name, { ...model.get(name), ...changed });
      }
      if (isChecked) expect(duplicatesIn(model)).toBe(0);
      for (const { name, where, bounds, ...rest } of queries) {
        if (!defined.has(name)) continue;
        const range = { where, ...(where.length < pathsOf(name).length && bounds), timeoutMs: 60_000 };
        const cells = apps[0].Cell;
        const found = all(cells.findAll(name, { ...range, ...rest } as never));
        if (name === "u" && duplicatesIn(model) > 0) {
          await expect(found).rejects.toMatchObject({ code: "ERR_INDEX_UNAVAILABLE" });
          continue;
        }
        const items = expected(model, name, { ...range, ...rest });
        expect(await found).toEqual(items);
        expect(await cells.count(name, range as never)).toBe(items.length);
      }
    }
    await cluster.store.stop();
  });
  await fc.assert(property, { numRuns: 60 });
});
