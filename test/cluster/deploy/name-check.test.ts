import { expect, test } from "vitest";
import { checkNames } from "../../../src/cluster/deploy/name-check.ts";
import type { StoredVersions } from "../../../src/cluster/deploy/version-check.ts";
import { namesOf, withNames } from "../../../src/machine/release/names.ts";
import { declarationOf } from "../../../src/machine/release/versions.ts";

const machineOf = (name: string, path: string) =>
  withNames({ durable: true, apply() {}, query() {} } as const, { name }, `file:///${path}`);

const storeOf = (name: string, path: string, lastCommand = 3): StoredVersions => ({
  name: "p1",
  state: undefined,
  runs: [{ index: 0, mark: undefined, lastCommand }],
  names: namesOf(machineOf(name, path)),
});

const NOTES = storeOf("Notes", "src/notes.ts");

test.each([
  ["another class", "Memos", "src/notes.ts", [NOTES]],
  ["another file", "Notes", "src/memos.ts", [NOTES]],
  ["another class, compiled", "n", "dist/notes.mjs?v=2", [NOTES]],
  [
    "a second rename, of which one store has missed the first",
    "Memos",
    "memos.ts",
    [NOTES, storeOf("Memos", "notes.ts")],
  ],
  ["any names without data", "Counter", "counter.ts", [storeOf("Notes", "notes.ts", 0)]],
  ["any names without a record", "Counter", "counter.ts", [{ ...NOTES, names: undefined }]],
])("accepts %s", (_, name, path, stores) => {
  expect(() => checkNames(declarationOf(machineOf(name, path)), stores)).not.toThrow();
});

test("refuses two other names, and quotes all four", () => {
  const stores = [{ ...NOTES, names: undefined }, NOTES];
  expect(() => checkNames(declarationOf(machineOf("Counter", "src/counter.ts")), stores)).toThrow(
    /"Notes".*"notes".*"Counter".*"counter"/,
  );
});
