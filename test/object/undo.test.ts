import { describe, expect, test } from "vitest";
import { MemoryCluster } from "./memory-cluster.ts";

// biome-ignore lint/suspicious/noExplicitAny: the steps treat the fields in any way.
type Any = any;
type Step = (self: Any) => unknown;

/** The padding of an object that is rebuilt by an undo, and of one that is patched. */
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
});

test("an object that cannot be loaded is deleted and created anew in one batch", async () => {
  const cluster = new MemoryCluster();
  const { Steps, at } = classOf("");
  await (await openSteps(cluster, { Steps, at })).run("a", (self) => (self.count = 1));
  class Unloadable extends Steps {
    static readonly version = 1;
  }
  const { Steps: objects } = await cluster.openMany({ Steps: Unloadable });
  const set = () => objects.get("a").run(at((self) => (self.count = 2)));
  const settled = await Promise.allSettled([set(), objects.delete("a"), set()]);
  expect(settled.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled"]);
  const loaded = await cluster.openMany({ Steps: Unloadable });
  expect(await loaded.Steps.get("a").read(at((self) => self.count))).toBe(2);
});
