import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { check, MANUAL, NPM_INSTALL, pack, run, temporaryFolder, writeProject } from "./recipes.ts";

/*
 * Checks the manual's recipes for bundlers and for Jest; see recipes.ts. The configurations are read from the manual.
 *
 *     node test/package/bundlers.ts [--tarball <file>]
 */
const { values: args } = parseArgs({ options: { tarball: { type: "string" } } });

/** The code in the manual's row for a bundler that has the form `option: value`, as the body of an object literal. */
function optionsOf(bundler: string): string {
  const row = MANUAL.split("\n").find((line) => line.startsWith(`| ${bundler}`)) ?? "";
  const options = Array.from(row.replaceAll("\\|", "|").matchAll(/`([^`]+)`/g), ([, code = ""]) => code);
  assert(options.length > 0, `the manual has no row for ${bundler}`);
  return options.filter((code) => /^\w+: /.test(code)).join(", ");
}

const USE = `
  class Counter { n = 0; add() { return ++this.n; } }
  async function use() {
    const app = await open({ Counter });
    try { return await app.Counter.get("a").add(); } finally { await app.stop(); }
  }`;
const APP = `import { open } from "flotilla"; import * as kv from "flotilla/kv"; ${USE}
  use().then((n) => console.log(n, Object.keys(kv).length > 0));`;

const webpack = (row: string, filename: string) => `import webpack from "webpack";
  const config = { mode: "production", entry: "./app.js", ${optionsOf(row)} };
  webpack({ ...config, output: { ...config.output, filename: "${filename}" } }, (error, stats) => {
    if (error || stats.hasErrors()) throw error ?? new Error(stats.toString());
  });`;
const vite = (options: string) => `import { build } from "vite";
  const config = { ${options} };
  await build({ build: { ssr: "app.js" }, ssr: config.ssr && { noExternal: true, ...config.ssr } });`;

/** For each recipe, the program that builds the app, and the file that it writes. */
const BUILDS = {
  esbuild: [
    `import { build } from "esbuild";
     await build({ entryPoints: ["app.js"], outfile: "dist/esbuild.cjs", bundle: true, platform: "node", ${optionsOf("esbuild")} });`,
    "dist/esbuild.cjs",
  ],
  Vite: [vite(""), "dist/app.js"],
  "Vite with ssr.noExternal": [vite(optionsOf("Vite")), "dist/app.js"],
  "webpack, to CommonJS": [webpack("webpack, to CommonJS", "webpack.cjs"), "dist/webpack.cjs"],
  "webpack, to ES modules": [webpack("webpack, to ES modules", "webpack.mjs"), "dist/webpack.mjs"],
} as const;

await using temporary = await temporaryFolder();
const cwd = await writeProject(temporary.path, {
  "app.js": APP,
  "sum.js": "export default class Sum { state = { sum: 0 }; apply(n) { return (this.state.sum += n); } }",
  "app.test.js": `import { open } from "flotilla"; import { simulateCluster } from "flotilla/testing"; ${USE}
    test("a call", async () => expect(await use()).toBe(1), 60_000);
    test("a simulated cluster", async () => {
      const cluster = await simulateCluster({ machine: new URL("./sum.js", import.meta.url) });
      try { expect((await cluster.propose(5)).result).toBe(5); } finally { await cluster.stop(); }
    }, 60_000);`,
});
await run("npm", [...NPM_INSTALL, args.tarball ?? (await pack(cwd)), "esbuild", "vite", "webpack", "jest"], { cwd });

for (const [name, [program, output]] of Object.entries(BUILDS)) {
  await check(name, async () => {
    await writeProject(cwd, { "build.js": program });
    await run(process.execPath, ["build.js"], { cwd });
    assert.equal((await run(process.execPath, [output], { cwd })).stdout, "1 true\n");
    const bundle = await readFile(join(cwd, output), "utf8");
    assert(bundle.length < 20_000, "flotilla is part of the bundle");
    assert.match(bundle, output.endsWith(".cjs") ? /require\("flotilla"\)/ : /from ?"flotilla"/);
  });
}
await check("Jest", async () => {
  const [command] = /^NODE_OPTIONS=.* jest$/m.exec(MANUAL) ?? assert.fail("the manual has no command for Jest");
  await run("sh", ["-c", command], { cwd });
});
