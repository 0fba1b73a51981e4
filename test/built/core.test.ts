import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { CORE } from "./core.ts";
import { testFiles } from "./test-files.ts";

test("every file that is listed for `npm test` exists, and is listed once", () => {
  const existing = testFiles(fileURLToPath(new URL("../../", import.meta.url)));
  expect(CORE.filter((path) => !existing.includes(path))).toEqual([]);
  expect(CORE.filter((path, at) => CORE.indexOf(path) !== at)).toEqual([]);
});
