import * as fc from "fast-check";
import { expect, test } from "vitest";
import { deleteObject, find, objectOf } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// Random calls run on objects and on a plain map, and their queries must find the same.

type Step =
  | { kind: "set"; id: string; tags: number[]; size: number }
  | { kind: "delete"; id: string }
  | { kind: "find"; limit: number; reverse: boolean }
  | { kind: "call"; steps: Step[]; fails: boolean };
type Model = Map<string, number[]>;

class Item {
  static indexes = { byTag: { fields: ["tags"], each: "tags" } } as const;
  tags: Set<number> | null = null;
  pad = "";
  set(tags: number[], size: number): void {
    this.tags = new Set(tags);
    this.pad = "x".repeat(size);
  }
}

class Script {
  run(steps: Step[], fails: boolean, depth = 0): string[] {
    const found = steps.flatMap((step) => {
      if (step.kind === "set") objectOf(Item, step.id).set(step.tags, step.size);
      else if (step.kind === "delete") deleteObject(objectOf(Item, step.id));
      else if (step.kind === "find") {
        const { items } = find(Item, "byTag", { limit: step.limit, reverse: step.reverse });
        return `${items.map(({ id, fields }) => `${id}:${[...(fields.tags ?? [])]}`)}`;
      } else {
        try {
          return objectOf(Script, `${depth + 1}`).run(step.steps, step.fails, depth + 1);
        } catch {}
      }
      return [];
    });
    if (fails) throw new Error("as planned");
    return found;
  }
}

function runOnModel(model: Model, steps: Step[], fails: boolean): string[] {
  if (fails) return [];
  return steps.flatMap((step) => {
    if (step.kind === "set") model.set(step.id, step.tags);
    else if (step.kind === "delete") model.delete(step.id);
    else if (step.kind === "call") return runOnModel(model, step.steps, step.fails);
    else {
      const entries = [...model].flatMap(([id, tags]) => tags.map((tag) => `${tag}${id}:${tags}`)).sort();
      return `${(step.reverse ? entries.reverse() : entries).slice(0, step.limit).map((entry) => entry.slice(1))}`;
    }
    return [];
  });
}

const id = fc.constantFrom("a", "b", "c", "d", "e");
const { call } = fc.letrec<{ call: Step & { kind: "call" }; step: Step }>((tie) => ({
  call: fc.record({
    kind: fc.constant("call"),
    steps: fc.array(tie("step"), { maxLength: 5 }),
    fails: fc.constantFrom(false, false, true),
  }),
  step: fc.oneof(
    { maxDepth: 2 },
    fc.record({ kind: fc.constant("set"), id, tags: fc.subarray([0, 1, 2]), size: fc.constantFrom(0, 0, 5_000) }),
    fc.record({ kind: fc.constant("delete"), id }),
    fc.record({ kind: fc.constant("find"), limit: fc.constantFrom(1, 3, 100), reverse: fc.boolean() }),
    tie("call"),
  ),
}));

test("a query in a method sees exactly the changes that have not been undone", async () => {
  const batches = fc.array(fc.tuple(fc.nat(1), fc.array(call, { maxLength: 6 })), { maxLength: 5 });
  const property = fc.property(batches, async (rounds) => {
    const cluster = new MemoryCluster();
    await using cached = await cluster.openMany({ Item, Script });
    await using uncached = await cluster.openMany({ Item, Script }, { cacheBytes: 0 });
    const model: Model = new Map();
    for (const [at, calls] of rounds) {
      const script = (at === 0 ? cached : uncached).Script.get("0", { timeoutMs: 60_000 });
      const results = calls.map(({ steps, fails }) => script.run(steps, fails).catch(({ message }) => message));
      const expected = calls.map(({ steps, fails }) => (fails ? "as planned" : runOnModel(model, steps, false)));
      expect(await Promise.all(results)).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: 50 });
});
