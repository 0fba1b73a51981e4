import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { compiled } from "./built/compiled.ts";

test("whatever has stopped, or has failed to start, leaves no object, descriptor, thread, handle or listener", async () => {
  const root = mkdtempSync(join(tmpdir(), "flotilla-left-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const program = compiled("test/fixtures/leftovers.ts");
  const { stdout } = await promisify(execFile)(process.execPath, ["--expose-gc", program, root], { timeout: 170_000 });
  const left = Object.entries<string[]>(JSON.parse(stdout));
  expect(left).not.toEqual([]);
  expect(left.filter(([, resources]) => resources.length > 0)).toEqual([]);
}, 180_000);
