import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nearTests, wideTests } from "./affected.ts";

const LAYERING = {
  layers: {
    base: [],
    "cluster/kv/map": [],
    raft: [],
    actors: ["raft", "cluster/kv/map"],
    "cluster/kv": ["cluster/kv/map"],
    "cluster/client": [],
    cli: ["actors/*"],
  },
  common: ["base"],
};
const FILES = {
  "raft/raft.test.ts": "",
  "raft/fixtures/machine.ts": "",
  "actors/actors.test.ts": 'import { start } from "./start.ts";',
  "actors/start.ts": 'import "../../src/cluster/client/alarm.ts";\ncompiled("test/raft/fixtures/machine.js")',
  "actors/peer/peer.test.ts": "",
  "actors/transport/transport.test.ts": "",
  "cluster/kv/kv.test.ts": "",
  "cluster/client/client.test.ts": 'import "../../../src/cli/table.ts";',
  "cli/cli.test.ts": "",
  "package/package.test.ts": "",
  "readme.test.ts": "",
};
const ALL = "actors cli client kv package peer raft readme transport";

const root = mkdtempSync(join(tmpdir(), "flotilla-affected-"));
afterAll(() => rmSync(root, { recursive: true }));
for (const [name, text] of Object.entries(FILES)) {
  mkdirSync(dirname(join(root, "test", name)), { recursive: true });
  writeFileSync(join(root, "test", name), text);
}

function namesOf(tests: readonly string[]): string {
  return tests
    .map((path) => basename(path, ".test.ts"))
    .sort()
    .join(" ");
}

/** Changes outside `src`, for which both selections are the same. */
const OTHER_CHANGES = [
  ["", ""],
  ["test/cluster/kv/kv.test.ts test/cli/deleted.test.ts", "kv"],
  ["test/cluster/kv/fixtures/other.ts", "kv"],
  ["test/raft/fixtures/machine.ts", "actors raft"],
  ["README.md", "readme"],
  ["vitest.config.ts", ALL],
];

test.each([
  ["src/cli/main.ts", "cli raft"],
  ["src/cli/table.ts", "cli client raft"],
  ["src/cluster/client/alarm.ts", "actors client raft"],
  ["src/cluster/kv/map/cells.ts", "kv raft"],
  ["src/actors/peer/driver.ts", "actors peer raft"],
  ["src/actors/loose.ts", "actors peer raft transport"],
  ["src/index.ts", "raft readme"],
  ...OTHER_CHANGES,
])("with raft as the core, a change of [%s] selects the tests [%s]", (changed, expected) => {
  expect(namesOf(nearTests(root, changed.match(/\S+/g) ?? [], ["test/raft/raft.test.ts"]))).toBe(expected);
});

test.each([
  ["src/cli/main.ts", "cli package readme"],
  ["src/cli/table.ts", "cli client package readme"],
  ["src/raft/log/log.ts", "actors cli package peer raft readme transport"],
  ["src/cluster/kv/client.ts", "kv package readme"],
  ["src/cluster/kv/map/cells.ts", "actors cli kv package peer readme transport"],
  ["src/base/assert.ts", ALL],
  ...OTHER_CHANGES,
])("with --wide, a change of [%s] selects the tests [%s]", (changed, expected) => {
  expect(namesOf(wideTests(root, changed.match(/\S+/g) ?? [], LAYERING))).toBe(expected);
});
