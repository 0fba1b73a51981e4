import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { affectedTests } from "./affected.ts";

const LAYERING = {
  layers: { base: [], "kv/map": [], raft: [], actors: ["raft", "kv/map"], kv: ["kv/map"], cli: ["actors/*"] },
  common: ["base"],
};
const FILES = {
  "raft/a.test.ts": "",
  "raft/fixtures/machine.ts": "",
  "actors/a.test.ts": 'import { start } from "./start.ts";',
  "actors/start.ts": 'compiled("test/raft/fixtures/machine.js")',
  "kv/a.test.ts": "",
  "cli/a.test.ts": "",
  "package/a.test.ts": "",
  "readme.test.ts": "",
};

const root = mkdtempSync(join(tmpdir(), "flotilla-affected-"));
afterAll(() => rmSync(root, { recursive: true }));
for (const [name, text] of Object.entries(FILES)) {
  mkdirSync(dirname(join(root, "test", name)), { recursive: true });
  writeFileSync(join(root, "test", name), text);
}

test.each([
  ["", ""],
  ["src/cli/main.ts", "cli package readme"],
  ["src/raft/log/log.ts", "actors cli package raft readme"],
  ["src/kv/client.ts", "kv package readme"],
  ["src/kv/map/cells.ts", "actors cli kv package readme"],
  ["src/base/assert.ts", "actors cli kv package raft readme"],
  ["test/kv/a.test.ts test/cli/deleted.test.ts", "kv"],
  ["test/raft/fixtures/machine.ts", "actors raft"],
  ["README.md", "readme"],
  ["vitest.config.ts", "actors cli kv package raft readme"],
])("a change of [%s] affects the tests of [%s]", (changed, expected) => {
  const tests = affectedTests(root, changed.match(/\S+/g) ?? [], LAYERING);
  expect(tests.map((path) => path.split(/[/.]/)[1]).join(" ")).toBe(expected);
});
