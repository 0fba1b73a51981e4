import { describe, expect, test } from "vitest";
import { objectOf } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// biome-ignore lint/suspicious/noExplicitAny: the steps treat the fields in any way.
type Any = any;
type Step = (self: Any) => unknown;

/** The padding of an object that is rebuilt by an undo, and of one that is restored row by row. */
const SIZES = [
  ["small", ""],
  ["large", "x".repeat(20_000)],
] as const;

/** A class whose constructor sets these fields, and whose methods run any step. */
function classOf(padding: string, fields: (self: object) => object = () => ({})) {
  const steps: Step[] = [];
  class Steps {
    static readonly reads = ["read"] as const;
    padding = padding;
    constructor() {
      Object.assign(this, fields(this));
    }
    run(at: number): Any {
      return steps[at]?.(this);
    }
    read(at: number): Any {
      return steps[at]?.(this);
    }
  }
  return { Steps, at: (step: Step) => steps.push(step) - 1 };
}

/** Opens that class. `run` and `read` take an id and a step. */
async function openSteps(cluster: MemoryCluster, { Steps, at }: ReturnType<typeof classOf>) {
  const app = await cluster.openMany({ Steps });
  return {
    run: (id: string, step: Step) => app.Steps.get(id).run(at(step)),
    read: (id: string, step: Step) => app.Steps.get(id).read(at(step)),
  };
}

/** Lets another executor commit just before the next command arrives. */
async function conflictOnce(cluster: MemoryCluster): Promise<void> {
  const other = await openSteps(cluster, classOf(""));
  cluster.fault = async (apply) => {
    await other.run("other", (self) => (self.padding += "."));
    return apply();
  };
}

describe.each(SIZES)("a %s object", (_, padding) => {
  const DEFAULTS = { list: [] as number[] };

  test.each<[string, (self: object) => object, Step, unknown]>([
    ["an array", () => ({ added: [] }), (self) => self.added.push(5), [5]],
    ["a Map", () => ({ added: new Map([[1, [0]]]) }), (self) => self.added.get(1).push(5), new Map([[1, [0, 5]]])],
    ["a date", () => ({ added: new Date(0) }), (self) => self.added.setTime(+self.added + 5), new Date(5)],
    ["a sealed object", () => ({ added: Object.seal({ n: 0 }) }), (self) => (self.added.n += 5), { n: 5 }],
    ["a module's constant", () => ({ added: DEFAULTS }), (self) => self.added.list.push(5), { list: [5] }],
  ])("that gains %s as a field is changed once, despite a conflict", async (_kind, fields, step, expected) => {
    const cluster = new MemoryCluster();
    await (await openSteps(cluster, classOf(padding))).run("old", (self) => (self.count = 1));
    const { run } = await openSteps(cluster, classOf(padding, fields));
    for (const id of ["old", "new"]) {
      await conflictOnce(cluster);
      await run(id, step);
      const loaded = await openSteps(cluster, classOf(padding));
      expect(await loaded.read(id, (self) => self.added)).toEqual(expected);
    }
  });

  test.each<[string, () => Any]>([
    ["a property that looks like a lock", () => ({ n: 0, lock: "freeze" })],
    ["a sealed value", () => Object.seal({ n: 0 })],
    ["a value that the call freezes", () => ({ n: 0 })],
  ])("undoes a call that has changed %s in two places", async (_kind, make) => {
    const cluster = new MemoryCluster();
    const steps = classOf(padding);
    const { run } = await openSteps(cluster, steps);
    await run("a", (self) => void Object.assign(self, { one: make(), map: new Map([[1, 1]]) }));
    await run("a", (self) => void Object.assign(self, { two: self.one }));
    const change = steps.at((self) => {
      self.one.n++;
      if (!("lock" in self.one)) Object.freeze(self.one);
      self.map.delete(1);
      self.map.set(2, 2);
      throw new Error("as planned");
    });
    const show: Step = (self) => [self.two, self.one === self.two, Object.isFrozen(self.one), self.map];
    const shown = await run("b", () => {
      expect(() => objectOf(steps.Steps, "a").run(change)).toThrow("as planned");
      return objectOf(steps.Steps, "a").run(steps.at(show));
    }).catch((error) => error);
    expect(shown).toEqual([make(), true, false, new Map([[1, 1]])]);
    expect(await (await openSteps(cluster, steps)).read("a", show)).toEqual(shown);
  });

  test.each<[string, (self: Any) => unknown, (thrown: Any) => Any]>([
    ["a property", (self) => Object.assign(new Error(), { item: self.one }), (error) => error.item],
    ["its cause", (self) => new Error("", { cause: [new Set([self.one])] }), (error) => [...error.cause[0]][0]],
    ["a Map", (self) => Object.assign(new Error(), { map: self.map }), (error) => error.map.get(1)],
    ["a frozen property", (self) => Object.freeze(Object.assign(new Error(), { item: self.one })), ({ item }) => item],
    ["the instance", (self) => Object.assign(new Error(), { self }), (error) => error.self.one],
    ["its own value", (self) => self.one, (thrown) => thrown],
  ])("is not reachable through %s of what it throws", async (_kind, make, find) => {
    const cluster = new MemoryCluster();
    const steps = classOf(padding);
    const { run, read } = await openSteps(cluster, steps);
    await run("a", (self) => {
      self.one = { n: 0 };
      self.map = new Map([[1, self.one]]);
    });
    const fail = steps.at((self) => {
      self.one.n += 10;
      throw make(self);
    });
    const caught = find(await run("a", (self) => self.run(fail)).catch((thrown) => thrown));
    expect(caught.n++).toBe(10);
    await run("b", (self) => {
      try {
        objectOf(steps.Steps, "a").run(fail);
      } catch (thrown) {
        self.kept = find(thrown);
      }
    });
    await run("a", (self) => self.one.n++);
    for (const reader of [read, (await openSteps(cluster, steps)).read]) {
      expect([await reader("a", (self) => self.one), await reader("b", (self) => self.kept)]).toEqual([
        { n: 1 },
        { n: 10 },
      ]);
    }
  });

  test.each<[string, () => Any, (value: Any) => Any]>([
    ["an array", () => [1], (list) => [...list]],
    ["a Map", () => new Map([[1, 1]]), (map) => new Map(map)],
    ["an inner object", () => ({ inner: {} }), (value) => Object.assign(value, { inner: {} })],
  ])("fails its running method if a callback that replaced %s by an equal one is undone", async (_kind, make, copy) => {
    const steps = classOf(padding);
    const { run } = await openSteps(new MemoryCluster(), steps);
    await run("a", (self) => void Object.assign(self, { value: make() }));
    const replace = steps.at((self) => void Object.assign(self, { value: copy(self.value) }));
    const callBack = steps.at(() => {
      objectOf(steps.Steps, "a").run(replace);
      throw new Error("as planned");
    });
    const outer = run("a", (self) => {
      const { value } = self;
      expect(() => objectOf(steps.Steps, "b").run(callBack)).toThrow("as planned");
      return value === self.value;
    });
    await expect(outer).rejects.toThrow("as planned");
  });

  test("throws the very error, and its properties that are not state keep their identity", async () => {
    const { run } = await openSteps(new MemoryCluster(), classOf(padding));
    const details = { item: {} };
    const error = Object.assign(new RangeError(), { details });
    await run("a", (self) => void Object.assign(self, { item: { n: 0 } }));
    const failed = run("a", (self) => {
      details.item = self.item;
      throw error;
    });
    await expect(failed).rejects.toBe(error);
    expect(error.details).toBe(details);
  });

  test.each<[string, () => Any]>([
    ["frozen", () => Object.freeze({ label: "open" })],
    ["mutable", () => ({ label: "open" })],
    ["partly frozen", () => Object.freeze({ label: "open", tags: [] })],
  ])("can be read after it has stored a %s constant that others store too", async (_kind, make) => {
    const constant = make();
    const { run, read } = await openSteps(
      new MemoryCluster(),
      classOf(padding, () => ({ map: new Map() })),
    );
    for (const id of ["red", "blue", "red", "blue"])
      await run(id, (self) => self.map.set(self.map.size, { constant }).size);
    for (const id of ["red", "blue"]) {
      expect(await read(id, (self) => [...self.map.values()])).toEqual([{ constant }, { constant }]);
    }
  });

  test.each([false, true])(
    "keeps a module variable as it has stored it, if another changes that: throws %s",
    async (throws) => {
      const empty: string[] = [];
      const { run, read } = await openSteps(new MemoryCluster(), classOf(padding));
      await run("a", (self) => void Object.assign(self, { items: empty }));
      await run("b", (self) => {
        Object.assign(self, { items: empty }).items.push("b");
        if (throws) throw new Error("as planned");
      }).catch(() => {});
      const items = await Promise.all(["a", "b"].map((id) => read(id, (self) => self.items)));
      expect(items).toEqual([[], throws ? undefined : ["b"]]);
    },
  );

  test("is not changed through a module variable that another object has stored too", async () => {
    const settings = { tags: [] };
    const { run, read } = await openSteps(new MemoryCluster(), classOf(padding));
    for (const id of ["a", "b", "c"])
      await run(id, (self) => void Object.assign(self, { one: settings, two: settings }));
    for (const id of ["a", "b"]) await run(id, (self) => self.one.tags.push(id));
    const tags = await Promise.all(["a", "b", "c"].map((id) => read(id, (self) => self.two.tags)));
    expect(tags).toEqual([["a"], ["b"], []]);
  });
});

test("an object that cannot be loaded is deleted and created anew in one batch", async () => {
  const cluster = new MemoryCluster();
  const { Steps, at } = classOf("");
  await (await openSteps(cluster, { Steps, at })).run("a", (self) => (self.count = 1));
  class Unloadable extends Steps {
    static readonly version = 1;
    migrate(): void {
      throw new Error("a bug");
    }
  }
  const { Steps: objects } = await cluster.openMany({ Steps: Unloadable });
  const set = () => objects.get("a").run(at((self) => (self.count = 2)));
  const settled = await Promise.allSettled([set(), objects.delete("a"), set()]);
  expect(settled.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled"]);
  const loaded = await cluster.openMany({ Steps: Unloadable });
  expect(await loaded.Steps.get("a").read(at((self) => self.count))).toBe(2);
});

test("a frozen instance whose private state a call has changed is undone", async () => {
  class Dial {
    #turns: number;
    constructor(turns: number) {
      this.#turns = turns;
      Object.freeze(this);
    }
    turn(by: number): number {
      this.#turns += by;
      return this.#turns;
    }
  }
  const { Steps, at } = classOf(SIZES[1][1]);
  const codec = { class: Dial, encode: (dial: Dial) => dial.turn(0), decode: (turns: number) => new Dial(turns) };
  const { run } = await openSteps(new MemoryCluster(), { Steps: Object.assign(Steps, { classes: [codec] }), at });
  await run("a", (self) => void Object.assign(self, { two: Object.assign(self, { one: new Dial(0) }).one }));
  await expect(run("a", (self) => self.one.turn(1).missing())).rejects.toThrow(TypeError);
  expect(await run("a", (self) => self.two.turn(0))).toBe(0);
});
