import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import type { ApplyContext, StateRange, StateReader, StateWriter } from "../../../src/index.ts";
import { MemoryState, simulateCluster } from "../../../src/tools/testing/index.ts";

const CONTEXT = { index: 1, term: 1, time: 0 };

interface Writes {
  readonly put?: [string, unknown][];
  readonly remove?: string[];
  readonly fails?: boolean;
}

class Table {
  readonly durable = true;
  apply({ put = [], remove = [], fails }: Writes, _context: ApplyContext, state: StateWriter) {
    for (const [key, value] of put) state.put(key, value);
    const removed = remove.map((key) => state.delete(key));
    if (fails) throw new RangeError("refused");
    return removed;
  }
  query(range: StateRange, state: StateReader) {
    return [...state.entries(range)];
  }
}

test("gives the results, errors and answers of a cluster's state", async () => {
  const keys = ["b", "a/2", "", "a/10", "\uffff", "😀", "B", "é"];
  const commands: Writes[] = [
    { put: keys.map((key, at) => [key, at]) },
    { put: [["values", [Buffer.from("ab"), -0, new Date(5), 7n, { nested: undefined }]]] },
    { put: [["new", 1]], remove: ["b"], fails: true },
    { remove: ["B", "B", "absent"] },
    {
      put: [
        ["b", 9],
        ["x".repeat(1_201), 1],
      ],
    },
    {
      put: [
        ["b", 9],
        ["nothing", undefined],
      ],
    },
  ];
  const ranges = [{}, { reverse: true }, { prefix: "a/" }, { from: "a/2", to: "é" }];
  await using cluster = await simulateCluster({ machine: Table, peers: 1 });
  const [table, state] = [new Table(), new MemoryState()];
  const inMemory = async (command: Writes) => state.change((writer) => table.apply(command, CONTEXT, writer));
  for (const command of commands) {
    const real = await cluster.propose(command).then(
      ({ result }) => result,
      (error) => error.cause.message,
    );
    expect(await inMemory(command).catch((error) => error.message)).toEqual(real);
    for (const range of ranges) expect(table.query(range, state)).toStrictEqual(await cluster.query(range));
  }
  expect(Array.from(state.entries(), ([key]) => key)).toEqual(["", "a/10", "a/2", "b", "values", "é", "😀", "\uffff"]);
  expect(state.get("b")).toBe(0);
});

test("stores and returns copies, and refuses what cannot be encoded", () => {
  const state = new MemoryState();
  const value = { bytes: Uint8Array.of(1), list: [1] };
  state.change((writer) => writer.put("a", value));
  for (const { bytes, list } of [value, state.get("a") as typeof value]) {
    bytes.fill(2);
    list.push(2);
  }
  expect(() => state.change((writer) => writer.put("a", new Map()))).toThrow(/Map/);
  expect(state.get("a")).toEqual({ bytes: Uint8Array.of(1), list: [1] });
  expect(new MemoryState().get("a")).toBeUndefined();
});

test("a change that iterates sees its writes to the keys that it has not reached", () => {
  const seen = new MemoryState().change((writer) => {
    for (const key of ["b", "d"]) writer.put(key, 1);
    return Array.from(writer.entries(), ([key]) => {
      if (key === "b") for (const added of ["a", "c"]) writer.put(added, 1);
      return key;
    });
  });
  expect(seen).toEqual(["b", "c", "d"]);
});

test.each<[string, (state: MemoryState) => unknown]>([
  ["returned a promise", (state) => state.change(async (writer) => writer.put("a", 1))],
  ["after apply had returned", (state) => state.change((writer) => writer).put("a", 1)],
  ["within another change", (state) => state.change((writer) => [writer.put("a", 1), state.change(() => 1)])],
  // @ts-expect-error The state is no writer.
  ["state.change((writer)", (state) => new Table().apply({ put: [["a", 1]] }, CONTEXT, state)],
  // @ts-expect-error The state is no writer.
  ["is read-only", (state) => new Table().apply({ remove: ["a"] }, CONTEXT, state)],
  ["change: write: expected", (state) => state.change(new Table() as never)],
  ["entries: range.", (state) => state.entries({ prefx: "a" } as never)],
])("a mistake throws %j, and changes nothing", (message, mistake) => {
  const state = new MemoryState();
  expect(() => mistake(state)).toThrow(message);
  state.change((writer) => writer.put("b", 2));
  expect([...state.entries()]).toEqual([["b", 2]]);
});

test("the manual shows the test in ledger.test.ts", async () => {
  const read = (path: string) => readFile(new URL(path, import.meta.url), "utf8");
  const [, body] = (await read("ledger.test.ts")).split(/^(?=test\()/m);
  expect(await read("../../../docs/runtime/testing.md")).toContain(body);
});
