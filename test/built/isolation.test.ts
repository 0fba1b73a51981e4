import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { sharingTests } from "./isolation.ts";

/** The tests that share a process, in a project with these files. Their paths are relative to its folder `test`. */
function sharingAmong(files: Record<string, string>): string[] {
  const root = mkdtempSync(join(tmpdir(), "flotilla-isolation-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    const path = join(root, "test", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return sharingTests(root);
}

test.each([
  'vi.mock("node:fs");',
  "vi.useFakeTimers();",
  'process.env["TZ"] = "UTC";',
  "process.memoryUsage();",
  'vi.spyOn(process, "emitWarning");',
  'import { Session } from "node:inspector";',
  'import "./missing.ts";',
])("a test gets its own process if it reaches: %s", (code) => {
  const files = {
    "direct.test.ts": code,
    "indirect.test.ts": 'import {\n  a,\n} from "./cycle.ts";',
    "cycle.ts": 'import "./indirect.test.ts";\nexport * from "./isolating.ts";',
    "isolating.ts": code,
    "types-only.test.ts": 'import type { A } from "./isolating.ts";',
  };
  expect(sharingAmong(files)).toEqual(["test/types-only.test.ts"]);
});

test("the source isolates no test, since it leaves nothing behind", () => {
  const files = { "a.test.ts": 'import "../src/a.ts";', "../src/a.ts": 'process.on("exit", stop);' };
  expect(sharingAmong(files)).toEqual(["test/a.test.ts"]);
});

test("the graders' tests share a process", () => {
  expect(sharingAmong({ "tools/lab/grader/a.test.ts": "" })).toEqual([
    join("test", "tools", "lab", "grader", "a.test.ts"),
  ]);
});

test("the lab's tests get their own processes", () => {
  expect(sharingAmong({ "a.slow.test.ts": "", "tools/lab/b.slow.test.ts": "" })).toEqual([
    join("test", "a.slow.test.ts"),
  ]);
});
