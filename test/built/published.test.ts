import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { Supervisor } from "../../src/index.ts";
import { temporaryFolder } from "../storage/fixtures/stores.ts";
import { builtUrl } from "./compiled.ts";
import { PUBLISHED } from "./published.ts";
import { testFiles } from "./test-files.ts";

const ROOT = new URL("../../", import.meta.url);

test("every listed file exists, and every file that is named for kills is listed", () => {
  const existing = testFiles(fileURLToPath(ROOT));
  expect(PUBLISHED.filter((path) => !existing.includes(path))).toEqual([]);
  expect(existing.filter((path) => /kill|power-loss/.test(path) && !PUBLISHED.includes(path))).toEqual([]);
});

test("a listed test's programs come from a build that has no rewritten module", () => {
  const files = readdirSync(new URL(builtUrl()), { recursive: true, encoding: "utf8" });
  expect(files).toContain(join("src", "peer.bundled.js"));
  expect(files.filter((file) => /\.js\.(cjs|cache)$|node_modules/.test(file))).toEqual([]);
});

test("a listed test's peers run the published bundles, with the installed packages", async () => {
  const { path: directory, remove } = temporaryFolder();
  onTestFinished(remove);
  const machine = new URL("./fixtures/origin-machine.ts", import.meta.url);
  await using supervisor = await Supervisor.start({ machine, directory, peers: 1, attach: true });
  const { result } = await supervisor.propose("where");
  expect(result).toEqual({
    stack: expect.stringMatching(/\/published\/src\/[\w-]+\.bundled\.js:\d/),
    lmdb: expect.not.stringContaining(".test-build"),
  });
});
