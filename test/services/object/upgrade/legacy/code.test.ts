import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { hashCode } from "../../../../../src/services/object/upgrade/legacy/code.ts";

const FILES = {
  "app/stock.ts": `import { a } from "./a.js"; import type { T } from './types'; import b from "b/deep"; import "node:fs";`,
  "app/a.ts": `export { c } from "./lib"; import data from "./data.json" with { type: "json" };`,
  "app/lib/index.js": `require('../old.cjs'); import("linked"); // from "nowhere"`,
  "app/old.cjs": "exports.x = 1;",
  "app/types.ts": "export type T = 1;",
  "app/data.json": `{ "price": 1 }`,
  "app/other.ts": "nobody imports this",
  "app/node_modules/b/package.json": `{ "name": "b", "version": "1.0.0", "dependencies": { "c": "*" } }`,
  "app/node_modules/c/package.json": `{ "name": "c", "version": "1.0.0" }`,
  "linked/package.json": `{ "name": "linked", "main": "main.js" }`,
  "linked/main.js": "exports.y = 1;",
};

function hashOf(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-code-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  symlinkSync(join(folder, "linked"), join(folder, "app/node_modules/linked"), "junction");
  return hashCode(pathToFileURL(join(folder, "app/stock.ts")).href);
}

test("a hash is the same in another folder, and differs with every file that is imported", () => {
  const hash = hashOf(FILES);
  expect(hashOf({ ...FILES, "app/other.ts": "changed" })).toBe(hash);
  const changed = Object.entries(FILES).flatMap(([name, text]) =>
    name === "app/other.ts" || name === "linked/package.json" ? [] : hashOf({ ...FILES, [name]: `${text} ` }),
  );
  expect(new Set([hash, ...changed]).size).toBe(Object.keys(FILES).length - 1);
});
