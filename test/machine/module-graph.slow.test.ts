import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { probeMachine } from "../../src/cluster/deploy/probe/probe-machine.ts";
import { hashOfCode, hashOfText, isHashOf } from "../../src/machine/release/code-hash.ts";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";
import { compiled } from "../built/compiled.ts";

type Files = Readonly<Record<string, string>>;

const CLASS = "class { apply() {} query() {} snapshot() { return new Uint8Array(); } restore() {} }";

function folderWith(files: Files): string {
  const folder = temporaryFolder();
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

async function codeIn(folder: string, name: string): Promise<string> {
  const machine = { module: pathToFileURL(join(folder, name)).href };
  return (await probeMachine({ machine, stores: [] }, 0)).declaration.code;
}

const codeWith = (source: string, imports: Files) =>
  hashOfCode(source, undefined, Object.values(imports).map(hashOfText));

test("the hash covers what a module loads, and nothing else", async () => {
  const source = `import "./a.cjs"; import "workspace"; import "installed"; import "flotilla";
    import "${pathToFileURL(compiled("src/version.ts"))}";
    import "./imported.json" with { type: "json" };
    import { createRequire } from "node:module";
    createRequire(import.meta.dirname + "/")("./orphan.json");
    await import("./awaited.mjs");
    import.meta.resolve("./resolved.mjs");
    const later = () => import("./later.mjs");
    export default ${CLASS}`;
  const covered = {
    "a.cjs": 'require("./required.json"); require("./b.mjs"); require.resolve("./resolved.mjs");',
    "b.mjs": 'import "./stripped.mts"; import "./a-cycle.mjs";',
    "a-cycle.mjs": 'import "./b.mjs";',
    "stripped.mts": "export const price: number = 1;\n",
    "imported.json": "1",
    "required.json": "2",
    "orphan.json": "3",
    "awaited.mjs": "// awaited",
    "plugin.cjs": "// loaded by a package",
    "packages/workspace/index.js": "// workspace",
  };
  const folder = folderWith({
    ...covered,
    "stripped.mts": covered["stripped.mts"].replace("\n", "\r\n"),
    "machine.mjs": source,
    "resolved.mjs": "// resolved",
    "later.mjs": "// later",
    "node_modules/installed/index.js": 'require("../../plugin.cjs");',
    "packages/flotilla/index.js": "// another copy",
  });
  for (const name of ["workspace", "flotilla"]) {
    symlinkSync(join(folder, "packages", name), join(folder, "node_modules", name), "junction");
  }
  expect(await codeIn(folder, "machine.mjs")).toBe(codeWith(source, covered));
});

test.each(["module", "commonjs"])("it covers a folder of TypeScript whose type is %s", async (type) => {
  const source = 'export { default } from "./rules";';
  const covered = {
    "rules/index.ts": `import "./prices.js"; export default ${CLASS}`,
    "rules/prices.ts": "export enum Price { low }",
  };
  const folder = folderWith({ ...covered, "machine.ts": source, "package.json": JSON.stringify({ type }) });
  expect(await codeIn(folder, "machine.ts")).toBe(codeWith(source, covered));
});

test("a stored hash without imports stands for any imports, but no other does", () => {
  const [without, one, other] = [codeWith("a", {}), codeWith("a", { b: "1" }), codeWith("a", { b: "2" })];
  expect([without, one, other, codeWith("b", {}), undefined].map((stored) => isHashOf(stored, one))).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
  expect(isHashOf(one, without)).toBe(false);
});
