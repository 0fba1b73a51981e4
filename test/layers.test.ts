import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { LAYERS } from "../scripts/layers.mjs";

const SCRIPT = fileURLToPath(new URL("../scripts/check-imports.mjs", import.meta.url));

/** Runs the check on a source tree that consists of these files. */
function check(sources: Record<string, string>) {
  const cwd = mkdtempSync(join(tmpdir(), "flotilla-layers-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [file, source] of Object.entries(sources)) {
    mkdirSync(dirname(join(cwd, "src", file)), { recursive: true });
    writeFileSync(join(cwd, "src", file), source);
  }
  return spawnSync(process.execPath, [SCRIPT], { cwd, encoding: "utf8" });
}

test("the import check accepts a layer's own files, lower layers and common modules", () => {
  const source = 'import "../b.ts"; import "../../../cluster/client/c.ts"; import "../../../timers.ts";';
  const sources = { "services/etcd/store/a.ts": source, "cluster/client/interface.json": '{ "modules": ["c.ts"] }' };
  expect(check(sources)).toMatchObject({ status: 0, stderr: "" });
});

test("the import check holds other components to a component's interface, and the interface to what they use", () => {
  const client = { "cluster/client/c.ts": "", "cluster/client/interface.json": '{ "forTools": ["c.ts"] }' };
  const tool = { "cli/a.ts": 'import "../cluster/client/c.ts";' };
  const service = { "services/etcd/a.ts": 'import "../../cluster/client/c.ts";' };
  const sibling = { "cluster/replica/a.ts": 'import "../client/c.ts";' };
  expect(check({ ...client, ...tool })).toMatchObject({ status: 0, stderr: "" });
  expect(check({ ...client, ...service }).stderr).toContain("src/cluster/client/interface.json does not offer to it");
  expect(check({ ...client, ...sibling }).stderr).toContain("does not offer to it");
  expect(check(client).stderr).toContain("declares src/cluster/client/c.ts, which no other component imports");
});

test.each([
  ["raft/a.ts", 'import { now } from "../timers.ts";', "imports src/timers.ts, which raft may not"],
  [
    "machine/a.ts",
    'export type { B } from "../cluster/kv/map/b.ts";',
    "imports src/cluster/kv/map/b.ts, which machine may not",
  ],
  ["actors/transport/a.ts", 'await import("../peer/b.ts");', "which actors/transport may not"],
  ["services/object/state/a.ts", 'import type { B } from "../store/b.ts";', "which services/object/state may not"],
  ["unlisted/a.ts", "", "belongs to no layer"],
])("the import check rejects %s with %j", (file, source, message) => {
  expect(check({ [file]: source })).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
});

test("the import check rejects a cycle, but not two paths to one file", () => {
  const sources = {
    "raft/a.ts": 'import "./b.ts"; import "./c.ts";',
    "raft/b.ts": 'import "./c.ts";',
    "raft/c.ts": "",
  };
  expect(check(sources)).toMatchObject({ status: 0, stderr: "" });
  const { status, stderr } = check({ ...sources, "raft/c.ts": 'import type { B } from "./b.ts";' });
  expect(status).toBe(1);
  expect(stderr).toContain("import cycle: raft/b.ts -> raft/c.ts -> raft/b.ts");
});

test("the map lists the folders of src, and each may import only those above it", () => {
  const src = new URL("../src/", import.meta.url);
  const rows = readFileSync(new URL("README.md", src), "utf8").matchAll(/^\| `(\w+)`/gm);
  const order = Array.from(rows, ([, folder]) => folder);
  const folders = readdirSync(src, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  expect(order.toSorted()).toEqual(folders.map(({ name }) => name).sort());

  const rankOf = (part: string) => order.indexOf(part.split("/")[0]);
  const inFolders = Object.entries(LAYERS).filter(([part]) => rankOf(part) >= 0);
  expect(inFolders.filter(([part, imports]) => imports.some((other) => rankOf(other) > rankOf(part)))).toEqual([]);
});
