import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, inject, onTestFinished, test } from "vitest";
import { Supervisor } from "../../src/index.ts";
import { temporaryFolder } from "../storage/fixtures/stores.ts";
import { testsOfPublished } from "./published.ts";

const ROOT = new URL("../../", import.meta.url);

test("the tests of kills, attach and the archive are chosen, and so is this one", () => {
  const chosen = testsOfPublished(fileURLToPath(ROOT));
  const expected = [
    "storage/kill.slow",
    "directory/lost-directory.slow",
    "actors/attach/careless.slow",
    "object/open.slow",
    "archive/clusters.slow",
    "cli/archive",
    "built/published",
  ];
  expect(chosen).toEqual(expect.arrayContaining(expected.map((name) => join("test", `${name}.test.ts`))));
  expect(chosen).not.toContain(join("test", "lab/elections.slow.test.ts"));
  // It kills its processes only to clean up.
  expect(chosen).not.toContain(join("test", "examples.slow.test.ts"));
});

test("a chosen test's programs come from a build that has no rewritten module", () => {
  const files = readdirSync(new URL(inject("built")), { recursive: true, encoding: "utf8" });
  expect(files).toContain(join("src", "peer.bundled.js"));
  expect(files.filter((file) => /\.js\.(cjs|cache)$|node_modules/.test(file))).toEqual([]);
});

test("a chosen test's peers run the published bundles, with the installed packages", async () => {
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
