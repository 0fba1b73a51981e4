import { join } from "node:path";
import { expect, test } from "vitest";
import { deleteObject, emit, type Objects, objectOf, open, replicate, schedule } from "../../../../src/index.ts";
import { MAX_OBJECT_LENGTH } from "../../../../src/services/object/common/limits.ts";
import { rowsOfLine } from "../../../../src/services/object/data/object-line.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { all } from "../fixtures/classes.ts";
import { exportOf, importOf } from "../transfer.ts";

const NAMES = ["a", "é/😀", "$", "__proto__", "10", "2", "\n\t\r\u2028", " ", "x".repeat(64)];
const OPTIONS = { peers: 1, runTimers: false };

class Money {}

function drawFrom(seed: number) {
  let state = seed;
  const below = (limit: number) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return (state >>> 8) % limit;
  };
  return { below, pick: <Item>(items: readonly Item[]) => items[below(items.length)] as Item };
}

/** A value that is awkward to store. @param known objects that it may refer to; it adds its own. */
function randomValue(draw: ReturnType<typeof drawFrom>, known: unknown[], depth = 0): unknown {
  const { below, pick } = draw;
  const leaves = [undefined, null, -0, Number.NaN, -(2n ** 70n), "}\r{\0\ud800\ufeff", "😀".repeat(9_000), ...NAMES];
  if (depth > 2 || below(4) === 0) return pick(below(2) === 0 ? leaves : known);
  const next = () => randomValue(draw, known, depth + 1);
  const named = (target: object) =>
    Object.defineProperty(target, pick(NAMES), { value: next(), writable: true, enumerable: true, configurable: true });
  const many = () => Array.from({ length: pick([0, 2, 200]) }, (_, at) => (at < 2 ? next() : at));
  const value = pick<() => object>([
    many,
    () => named(pick([{}, [], Object.create(null), new Money(), { $: "table", of: "Map" }])),
    () => new Map(many().map((key, at) => [key, at < 3 ? next() : at])),
    () => new Set(many()),
    () => new Date(pick([Number.NaN, -1, 8.64e15])),
    () => [Buffer.alloc(0), new Float64Array([-0]), new Array(3)],
    () => Array.from({ length: pick([3, 600]) }).reduce((inner: object) => ({ inner }), { last: next() }),
  ])();
  known.push(value);
  return below(5) === 0
    ? pick<(it: object) => object>([Object.freeze, Object.seal, Object.preventExtensions])(value)
    : value;
}

class Thing {
  static classes = { Money };
  static reads = ["show"] as const;
  kept = new Map<unknown, unknown>();

  /** Makes one random change. */
  act(seed: number): unknown {
    const draw = drawFrom(seed);
    const { pick } = draw;
    const copied = () => randomValue(draw, [0]);
    const stored = () => randomValue(draw, [this, this.kept, ...this.kept.values()]);
    const when = () => ({
      key: pick(NAMES),
      ...pick([{ in: 0.5 }, { at: -1 }, { at: 8.64e15 }, { in: 8.64e15 }, { every: 1.5, skipMissed: true }]),
    });
    pick<() => unknown>([
      () => this.kept.set(pick(NAMES), stored()),
      () => this.kept.set(stored(), stored()),
      () => this.kept.delete(pick([...this.kept.keys()])),
      () =>
        Object.defineProperty(this, pick(NAMES), {
          value: stored(),
          writable: true,
          enumerable: true,
          configurable: true,
        }),
      () => Reflect.deleteProperty(this, pick(NAMES)),
      () => emit(copied()),
      () => schedule(this as Thing, "ring", when(), copied()),
      () => schedule(objectOf(Thing, `absent ${pick(NAMES)}`), "ring", when(), copied()),
      () => draw.below(3) === 0 && deleteObject(this),
    ])();
    return copied();
  }

  ring(_value: unknown): void {}

  announce(): void {
    emit("hello");
  }

  /** All that can be observed of the state. */
  show(): string {
    const seen = new Map<object, number>([[this, 0]]);
    const name = (value: unknown) => {
      if (typeof value !== "object" || value === null) return [typeof value, Object.is(value, -0) || String(value)];
      if (!seen.has(value)) seen.set(value, seen.size);
      return seen.get(value);
    };
    const shown: unknown[] = [];
    for (const [value] of seen) {
      const parts = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value);
      const locks = [Object.isFrozen(value), Object.isSealed(value), Object.isExtensible(value)];
      const size = value instanceof Date ? value.getTime() : Array.isArray(value) && value.length;
      shown.push(
        Object.getPrototypeOf(value)?.constructor.name,
        locks,
        size,
        parts.map((pair) => pair.map(name)),
      );
    }
    return JSON.stringify(shown);
  }
}

async function contentOf(app: Objects<{ Thing: typeof Thing }>) {
  const { ids } = await app.Thing.list();
  const timers = [...ids, ...NAMES.map((name) => `absent ${name}`)].map((id) => all(app.Thing.timers(id)));
  return [ids, await Promise.all(ids.map((id) => app.Thing.get(id).show())), await Promise.all(timers)];
}

test.each([1, 2])("whatever random calls have stored comes back from its export: seed %i", async (seed) => {
  const { below, pick } = drawFrom(seed);
  const directory = join(temporaryFolder(), "data");
  await using app = await open({ Thing }, { directory, ...OPTIONS });
  await (await app.consume(pick(NAMES), () => {})).stop();
  const calls = Array.from({ length: 300 }, (_, at) =>
    app.Thing.get(pick(NAMES) + below(3), below(4) === 0 ? { idempotencyKey: `${at}` } : {}).act(below(2 ** 24)),
  );
  const refused = (await Promise.allSettled(calls)).flatMap((call) =>
    call.status === "rejected" ? [call.reason] : [],
  );
  expect(refused.length, String(refused[0])).toBeLessThan(30);
  const exported = await exportOf(directory);
  const copy = await importOf(exported);
  // The division of an object into shared parts depends on its history, so objects are compared by their behaviour.
  const others = (lines: string[]) => lines.filter((line) => !line.startsWith('{"type":"object"'));
  expect(others(await exportOf(copy))).toEqual(others(exported));
  await using other = await open({ Thing }, { directory: copy, ...OPTIONS });
  expect(await contentOf(other)).toEqual(await contentOf(app));
});

test("the events that open has left come back beside the object of replicate", async () => {
  const directory = join(temporaryFolder(), "data");
  {
    await using app = await open({ Thing }, { directory, ...OPTIONS });
    await app.Thing.get("a").announce();
    await app.Thing.delete("a");
  }
  await (await replicate(Thing, { directory, ...OPTIONS })).stop();
  const exported = await exportOf(directory);
  expect(await exportOf(await importOf(exported))).toEqual(exported);
});

test("an object is imported although its new rows exceed the limit", () => {
  const fields = { text: "x".repeat(MAX_OBJECT_LENGTH) };
  const rows = rowsOfLine({ type: "object", class: "Thing", id: "a", version: 0, fields, declared: [] });
  expect(rows.length).toBeGreaterThan(MAX_OBJECT_LENGTH);
});
