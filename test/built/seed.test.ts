import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, inject, onTestFinished, test } from "vitest";
import { chooseSeed, seeds } from "./seed.ts";

test("the seed follows the commit", () => {
  const cwd = mkdtempSync(join(tmpdir(), "flotilla-seed-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const env = { PATH: process.env["PATH"] };
  const git = (...args: string[]) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@localhost", ...args], { cwd, env }).toString();
  git("init", "--quiet");
  git("commit", "--quiet", "--allow-empty", "--message", "first");
  expect(chooseSeed(env, cwd).toString(16).padStart(7, "0")).toBe(git("rev-parse", "HEAD").slice(0, 7));
});

test("the seed is 1 without git", () => {
  expect(chooseSeed({ PATH: "" })).toBe(1);
});

test("FLOTILLA_TEST_SEED overrides the seed, and must be a number", () => {
  expect(chooseSeed({ FLOTILLA_TEST_SEED: "42" })).toBe(42);
  expect(() => chooseSeed({ FLOTILLA_TEST_SEED: "abc" })).toThrow('got "abc"');
});

test("a range in FLOTILLA_TEST_SEED replaces the seeds of a test with one case for each", () => {
  expect(seeds(2, 7, {})).toEqual([7, 8]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "42" })).toEqual([7, 8]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "42-42" })).toEqual([42]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "0-2" })).toEqual([0, 1, 2]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "42+" })).toEqual([42, 43]);
  expect(() => seeds(2, 7, { FLOTILLA_TEST_SEED: "5-3" })).toThrow('got "5-3"');
});

test("property tests use the seed", async () => {
  await expect(fc.assert(fc.property(fc.nat(), () => false))).rejects.toThrow(`seed: ${inject("seed")},`);
});
