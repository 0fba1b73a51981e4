import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { command } from "../built/command.ts";

test("an older Node.js is refused with its version", () => {
  const preload = 'data:text/javascript,Object.defineProperty(process.versions, "node", { value: "24.16.0" })';
  const args = ["--import", preload, command(), "demo"];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(stderr).toContain("flotilla needs Node.js 26 or later, and this is 24.16.0");
  expect(status).toBe(1);
});
