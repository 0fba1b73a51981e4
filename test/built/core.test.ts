import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { CORE } from "./core.ts";
import { NIGHTLY } from "./nightly.ts";
import { testFiles } from "./test-files.ts";

test("every file that is listed for `npm test` or for the night exists, and is listed once", () => {
  const listed = [...CORE, ...NIGHTLY];
  const existing = testFiles(fileURLToPath(new URL("../../", import.meta.url)));
  expect(listed.filter((path) => !existing.includes(path))).toEqual([]);
  expect(listed.filter((path, at) => listed.indexOf(path) !== at)).toEqual([]);
});
