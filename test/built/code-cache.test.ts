import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../storage/fixtures/stores.ts";
import { addCodeCache } from "./code-cache.ts";
import { compiled } from "./compiled.ts";

async function outputOf(...args: string[]): Promise<unknown> {
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
}

test("a module with a code cache behaves as it did, also if a test replaces a built-in function", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [cached, main] = [join(path, "cached.mjs"), join(path, "main.mjs")];
  writeFileSync(join(path, "other.mjs"), "export let count = 0; export const add = () => count++;");
  writeFileSync(
    cached,
    `import { hostname } from "node:os";
    import { count } from "./other.mjs";
    const isStrict = (function () { return this === undefined; })();
    export default async function describe() {
      (await import("./other.mjs")).add();
      return [hostname(), count, import.meta.filename, "import(a)", { import: () => 2 }.import(), isStrict];
    }`,
  );
  writeFileSync(
    main,
    `import { syncBuiltinESMExports } from "node:module";
    import os from "node:os";
    import describe from "./cached.mjs";
    os.hostname = () => "replaced";
    syncBuiltinESMExports();
    console.log(JSON.stringify(await describe()));`,
  );
  const before = await outputOf(main);
  expect(before).toEqual(["replaced", 1, expect.stringContaining("cached.mjs"), "import(a)", 2, true]);
  await addCodeCache(cached, pathToFileURL(compiled("test/built/cached-module.ts")));
  expect(readFileSync(cached, "utf8")).not.toContain("hostname");
  expect(await outputOf(main)).toEqual(before);
});

test("V8 accepts the code caches of this run's build", async () => {
  const program = `
    const read = (extension) => fs.readFileSync(process.argv[1] + extension);
    new vm.Script(read(".cjs").toString(), { cachedData: read(".cache") }).cachedDataRejected`;
  expect(await outputOf("--print", program, compiled("src/peer.bundled.js"))).toBe(false);
});
