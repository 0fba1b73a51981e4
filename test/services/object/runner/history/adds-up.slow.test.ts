import { deepStrictEqual, notDeepStrictEqual } from "node:assert";
import { expect, test } from "vitest";
import { isObject } from "../../../../../src/base/is-object.ts";
import { seededRandom } from "../../../../../src/base/random.ts";
import { deleteObject, eraseObject, type HistoryEntry, objectOf } from "../../../../../src/index.ts";
import { readClass } from "../../../../../src/services/object/classes/class-definition.ts";
import { fieldsOf } from "../../../../../src/services/object/methods/plan-query.ts";
import { StoredObject } from "../../../../../src/services/object/store/stored-object.ts";
import { seeds } from "../../../../built/seed.ts";
import { all } from "../../history/entries.ts";
import { MemoryCluster } from "../../memory-cluster.ts";
import { randomClass } from "../../random-class.ts";

const IDS = ["a", "b", "c"];
const ROUNDS = 25;

/** A nested call: its object, what it does, its seed, and whether it throws. */
type Step = readonly [id: string, action: "change" | "pad" | "delete" | "erase", seed: number, throws: boolean];

function classesOf(seed: number, release: number, shares: boolean, isRecorded: boolean) {
  class Thing extends randomClass(seed, release, shares) {
    static history = isRecorded || undefined;

    /** Makes the object large, or lets it become small again. */
    pad(length: number): void {
      Reflect.set(this, "padding", "x".repeat(length));
    }
  }
  class Driver {
    run(steps: readonly Step[], throws: boolean): void {
      for (const [id, action, stepSeed, fails] of steps) {
        const thing = objectOf(Thing, id);
        if (action === "delete") deleteObject(thing);
        else if (action === "erase") eraseObject(thing);
        else if (action === "pad") thing.pad(stepSeed % 2 ? 3_000 : 0);
        else
          try {
            thing.change(stepSeed, fails);
          } catch {}
      }
      if (throws) throw new RangeError("as planned");
    }
  }
  return { Thing, Driver };
}

/** Stands for a field whose value was omitted. */
const UNKNOWN = Symbol("unknown");

/** Whether a Map or a Set in a tree has several objects as keys. Their order counts. */
function hasObjectKeys(value: unknown): boolean {
  if (!isObject(value)) return false;
  const isCollection = value instanceof Map || value instanceof Set;
  if (isCollection && [...value.keys()].filter(isObject).length > 1) return true;
  return (isCollection ? [...value] : Object.values(value)).some(hasObjectKeys);
}

/** Applies the entries of an object in order, and checks each `before`. @returns undefined if the object is absent. */
function addUp(entries: readonly HistoryEntry[], isExact: boolean): Map<string, unknown> | undefined {
  let fields: Map<string, unknown> | undefined;
  for (const [at, { kind, changes }] of entries.entries()) {
    if (at > 0) expect(kind === "created", "only an absent object is created").toBe(fields === undefined);
    if (kind === "erased") expect([at, changes]).toEqual([0, []]);
    if (kind === "changed") expect(changes).not.toEqual([]);
    const next = fields ?? new Map<string, unknown>();
    for (const change of changes) {
      const [field, key] = change.path;
      const [holder, name] = change.path.length === 1 ? [next, field] : [next.get(field), key];
      if (!(holder instanceof Map || holder instanceof Set)) continue;
      const before = holder.has(name) ? [holder instanceof Map ? holder.get(name) : true] : [];
      const [given, after] = (["before", "after"] as const).map((side) => (side in change ? [change[side]] : []));
      if (at > 0 && isExact && !change.isOmitted && before[0] !== UNKNOWN) {
        deepStrictEqual(given, before);
        if (!hasObjectKeys(after)) notDeepStrictEqual(given, after);
      }
      if (change.isOmitted && !("after" in change)) next.set(field, UNKNOWN);
      else if (!("after" in change)) holder.delete(name);
      else if (holder instanceof Map) holder.set(name, change.after);
      else holder.add(name);
    }
    if (kind === "deleted" && isExact) expect([...next.values()].filter((value) => value !== UNKNOWN)).toEqual([]);
    fields = kind === "deleted" || kind === "erased" ? undefined : next;
  }
  return fields;
}

test.each(seeds(15))("the entries of an object add up to its fields: seed %i", async (seed) => {
  const random = seededRandom(seed);
  const draw = (count: number) => Math.floor(random() * count);
  const pick = <Item>(items: readonly Item[]) => items[draw(items.length)] as Item;
  const cluster = new MemoryCluster();
  // A change to a value that fields share is attributed to those that the call has used, so then only the rest is checked.
  const shares = seed % 4 === 0;
  const hostCount = 1 + draw(2);
  const open = (release: number, isRecorded: boolean) => {
    const options = { commandBytes: pick([1_024, 1 << 20]), cacheBytes: pick([0, 1 << 30]), isAlone: hostCount === 1 };
    return cluster.openMany(classesOf(seed, release, shares, isRecorded), options);
  };
  const hosts = await Promise.all(Array.from({ length: hostCount }, () => open(0, false)));
  const recordedFrom = draw(6);
  const actions = [...Array<"change">(12).fill("change"), "pad", "pad", "delete"] as Step[1][];
  const step = (): Step => [pick(IDS), pick(actions), draw(2 ** 30), random() < 0.2];
  let calls = 0;
  const call = async () => {
    const [app, by, throws] = [pick(hosts), `call ${++calls}`, random() < 0.15];
    const chance = random();
    const outcome =
      chance < 0.04
        ? app.Thing.delete(pick(IDS), { by })
        : chance < 0.6
          ? app.Thing.get(pick(IDS), { by }).change(draw(2 ** 30), throws)
          : app.Driver.get("only", { by }).run(Array.from({ length: 1 + draw(5) }, step), throws);
    return outcome.then(
      () => [],
      (error: Error) => {
        // A method may freeze a value so that the call cannot use the object again.
        if (!/cannot use it again/.test(error.message)) expect(error.message).toBe("as planned");
        return [by];
      },
    );
  };

  const failed: string[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    // An earlier erasure would have an entry, and the creation after it none.
    if (round === recordedFrom) actions.push("erase");
    if (round === recordedFrom || random() < 0.15) {
      const at = draw(hostCount);
      await hosts[at]?.stop();
      // Only one release declares the history.
      hosts[at] = await open(draw(3), round === recordedFrom);
    }
    failed.push(...(await Promise.all(Array.from({ length: 1 + draw(6) }, call))).flat());
  }

  // A host may still migrate objects in the background, which adds entries.
  await Promise.all(hosts.map((host) => host.stop()));
  const app = await cluster.openMany(classesOf(seed, 2, shares, false), { readOnly: true });
  const { classes } = readClass(classesOf(seed, 0, shares, false).Thing);
  const ofClass = await all(app.Thing.changes());
  expect(ofClass.length).toBeGreaterThan(0);
  expect(ofClass.filter(({ by }) => failed.includes(by as string))).toEqual([]);
  for (const id of IDS) {
    const entries = await all(app.Thing.history(id));
    expect(entries.map(({ position }) => position)).toEqual(
      ofClass.flatMap((one) => (one.id === id ? one.position : [])),
    );
    const callers = entries.filter(({ by, kind }) => by !== undefined && kind !== "erased").map(({ by }) => by);
    expect(callers, "a call has one entry for an object").toEqual([...new Set(callers)]);
    if (entries.length === 0) continue;
    const { state } = cluster.store;
    const sum = addUp(entries, !shares);
    expect(sum !== undefined).toBe(await app.Thing.exists(id));
    if (sum === undefined) continue;
    const text = new StoredObject(state, `Thing/${id}`).textOf(undefined, Number.POSITIVE_INFINITY) as string;
    const stored = new Map(Object.entries(fieldsOf(text, undefined, classes)));
    for (const [field, value] of sum) {
      const isShared = shares && typeof stored.get(field) === "object";
      if (value === UNKNOWN || isShared) for (const fields of [sum, stored]) fields.delete(field);
    }
    deepStrictEqual(sum, stored);
  }
  await app.stop();
});
