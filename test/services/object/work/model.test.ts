import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { TaskFilter, TimerFilter } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "../fixtures/classes.ts";
import { HOUR_MS, ONCE, Patient, QUIET } from "./common.ts";

// Compares filters, bulk actions and pauses with a list. Every attempt fails, so `failedAt` shows which items have run.

interface Item {
  readonly kind: "Tasks" | "Timers";
  /** The queue of a task, or the class of a timer. */
  readonly owner: Name;
  readonly key: string;
  readonly origin: { readonly class: Name; readonly id: string };
  state: "waiting" | "failed";
  isDue: boolean;
  error?: string;
  failedAt?: Date;
}

/** The classes and the queues. One name begins with another, and one sorts next to the queues' pseudo-objects. */
const NAMES = ["A", "AB", "$"] as const;
const IDS = ["1", "12"];
type Name = (typeof NAMES)[number];

const name = fc.constantFrom(...NAMES);
const id = fc.constantFrom(...IDS);
const rarely = <Value>(value: fc.Arbitrary<Value>) => fc.oneof({ arbitrary: fc.constant(undefined), weight: 3 }, value);
const conditions = fc.record({
  owner: rarely(name),
  state: rarely(fc.constantFrom("waiting", "running", "failed")),
  origin: rarely(fc.record({ class: name, id }, { requiredKeys: ["class"] })),
  error: rarely(fc.constantFrom("no 1", "12", "other")),
  from: rarely(fc.nat(15)),
  to: rarely(fc.integer({ min: 15, max: 40 })),
});
const step = fc.record({
  action: fc.constantFrom("add", "add", "add", "retry", "retry", "cancel", "toggle"),
  kind: fc.constantFrom("Tasks", "Timers"),
  queue: name,
  origin: fc.record({ class: name, id }),
  isDue: fc.boolean(),
  conditions,
});
type Conditions = typeof conditions extends fc.Arbitrary<infer Value> ? Value : never;

function meets(item: Item, { owner = item.owner, state = item.state, origin, error, from, to }: Conditions): boolean {
  if (owner !== item.owner || state !== item.state) return false;
  if (origin && (origin.class !== item.origin.class || (origin.id ?? item.origin.id) !== item.origin.id)) return false;
  if (item.failedAt === undefined) return (error ?? from ?? to) === undefined;
  const time = item.failedAt.getTime();
  return `${item.error}`.includes(error ?? "") && time >= (from ?? 0) && time < (to ?? HOUR_MS);
}

function summary(
  items: readonly { key: string; state: string; origin?: Item["origin"] | object; error?: unknown; failedAt?: Date }[],
) {
  return items
    .map(({ key, state, origin, error, failedAt }) => JSON.stringify([key, state, origin, error, failedAt]))
    .sort();
}

test("filters, bulk actions and pauses agree with a model", async () => {
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 40 }), async (steps) => {
    const classes = { A: Patient, AB: class extends Patient {}, $: class extends Patient {} };
    await using app = await openInMemory(classes, { ...QUIET, now: 0 });
    for (const name of NAMES) {
      await app.work(name, (input) => Promise.reject(new Error(`no ${input}`)));
      for (const id of IDS) await app[name].get(id).failWith(`no ${id}`);
    }
    const [items, paused] = [new Set<Item>(), new Set<string>()];
    for (const { action, kind, queue, origin, isDue, conditions } of steps) {
      const { owner, ...rest } = conditions;
      const given = Object.entries({ ...rest, [kind === "Tasks" ? "queue" : "class"]: owner });
      const filter: TaskFilter & TimerFilter = Object.fromEntries(given.filter(([, value]) => value !== undefined));
      const matching = [...items].filter((item) => item.kind === kind && meets(item, conditions));

      let page = await app[`scan${kind}`](filter, { limit: 1 });
      const found = [...page.items];
      while (page.next !== undefined) {
        page = await app[`scan${kind}`](filter, { limit: 2, after: page.next });
        found.push(...page.items);
      }
      expect(summary(found)).toEqual(summary(matching));
      const failed = matching.filter(({ state }) => state === "failed").length;
      expect(await app[`count${kind}`](filter)).toMatchObject({ failed, waiting: matching.length - failed });

      if (action === "add") {
        const [object, when] = [app[origin.class].get(origin.id), { in: isDue ? 0 : HOUR_MS, ...ONCE }];
        const [key = `timer ${app.clock.now()}`] = kind === "Tasks" ? await object.send(queue, [origin.id], when) : [];
        if (kind === "Timers") await object.plan({ ...when, key });
        items.add({ kind, owner: kind === "Tasks" ? queue : origin.class, key, origin, state: "waiting", isDue });
      } else if (action === "toggle") {
        if (!paused.delete(queue)) paused.add(queue);
        await app[paused.has(queue) ? "pauseQueue" : "resumeQueue"](queue);
      } else if (action === "retry" && (rest.state ?? rest.error ?? rest.from ?? rest.to) === undefined) {
        await expect(app[`retry${kind}`](filter)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
      } else if (Object.keys(filter).length > 0) {
        expect(await app[`${action}${kind}`](filter)).toBe(matching.length);
        for (const item of matching) {
          if (action === "cancel") items.delete(item);
          else Object.assign(item, { state: "waiting", isDue: true });
        }
      }

      const failure = { state: "failed", isDue: false, failedAt: new Date(app.clock.now()) };
      for (const item of items) {
        const runs = item.isDue && (item.kind === "Timers" || !paused.has(item.owner));
        if (runs) Object.assign(item, failure, { error: `Error: no ${item.origin.id}` });
      }
      await app.clock.advance(1);
      expect(summary([...(await all(app.listTasks())), ...(await all(app.listTimers()))])).toEqual(summary([...items]));
    }
    const queues = NAMES.toSorted().map((name) => {
      const tasks = [...items].filter(({ kind, owner }) => kind === "Tasks" && owner === name);
      const failed = tasks.filter(({ state }) => state === "failed").length;
      return { name, failed, pending: tasks.length - failed, isPaused: paused.has(name) };
    });
    expect(await app.queues()).toMatchObject(queues.filter((one) => one.isPaused || one.failed + one.pending > 0));
  });
  await fc.assert(property, { numRuns: 12 });
});
