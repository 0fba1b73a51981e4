import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../storage/fixtures/stores.ts";
import { cacheBundles } from "./code-cache.ts";
import { compiled } from "./compiled.ts";

async function outputOf(...args: string[]): Promise<unknown> {
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
}

test("bundles with a code cache behave as they did, also if a test replaces a built-in function", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const files = {
    "package.json": `{ "type": "module" }`,
    "state.bundled.js": "export const calls = [];",
    "lazy.js": `import { calls } from "./state.bundled.js";\ncalls.push("lazy");`,
    "describe.bundled.js": `
      import { hostname } from "node:os";
      import { calls } from "./state.bundled.js";
      const isStrict = (function () { return this === undefined; })();
      export async function describe() {
        await import("./lazy.js");
        return [hostname(), calls, import.meta.url, "import(a)", { import: () => 2 }.import(), isStrict];
      }`,
    "main.js": `import { describe as run } from "./describe.bundled.js";
      import { syncBuiltinESMExports } from "node:module";
      import os from "node:os";
      os.hostname = () => "replaced";
      syncBuiltinESMExports();
      console.log(JSON.stringify(await run()));`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(path, name), text);
  const before = await outputOf(join(path, "main.js"));
  expect(before).toEqual(["replaced", ["lazy"], expect.stringMatching(/describe.bundled.js$/), "import(a)", 2, true]);
  await cacheBundles(path, pathToFileURL(compiled("test/built/cached-module.ts")));
  expect(existsSync(join(path, "describe.bundled.js"))).toBe(false);
  expect(await outputOf(join(path, "main.js"))).toEqual(before);
});

test("V8 accepts the code caches of this run's build", async () => {
  const program = `
    const read = (extension) => fs.readFileSync(process.argv[1] + extension);
    new vm.Script(read(".cjs").toString(), { cachedData: read(".cache") }).cachedDataRejected`;
  expect(await outputOf("--print", program, compiled("src/peer.bundled.js"))).toBe(false);
});
