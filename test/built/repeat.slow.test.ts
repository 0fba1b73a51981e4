import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

const FILES = {
  "compared.test.js": `
    import { expect, test } from "vitest";
    const names = ["a", "b", "c", "d", "e"].map((letter) => letter.repeat(40));
    test("compared", () => expect([...names, "surplus"]).toEqual(names));`,
  "vitest.config.mjs": `
    const projects = ["a, b", "other"].map((name) => ({ test: { name, include: name === "other" ? [] : ["*.test.js"] } }));
    export default { cacheDir: "cache", test: { globalSetup: [${JSON.stringify(pathOf("repeat.ts"))}], projects } };`,
  "drawn.test.js": `
    import { test } from "vitest";
    import { seeds } from ${JSON.stringify(pathOf("seed.ts"))};
    test("a drawn case", () => { throw new Error("drew " + seeds(2)); });`,
  "sound.test.js": `import { test } from "vitest"; test("sound", () => {});`,
  "stray.test.js": `
    import { test } from "vitest";
    test("stray", () => { Promise.reject(new Error("nobody awaits it")); return new Promise((end) => setImmediate(end)); });`,
  "unloadable.test.js": `throw new Error("at the top");`,
};

test("each failed file is listed with a command, which draws the same cases again", () => {
  const cwd = temporaryFolder();
  symlinkSync(pathOf("../../node_modules"), join(cwd, "node_modules"), "junction");
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  const run = (command: string, file: string) => {
    const env = { PATH: process.env["PATH"], HOME: cwd, npm_config_offline: "true", FLOTILLA_TEST_FAILURES: file };
    const { status, stdout } = spawnSync(command, { cwd, env, shell: true, encoding: "utf8" });
    const failures = readFileSync(join(cwd, file), "utf8");
    expect([status, stdout]).toEqual([1, expect.stringContaining(failures)]);
    return failures;
  };

  const failures = run("FLOTILLA_TEST_SEED=77 npx vitest run", "first");
  const commands = (failures.match(/FLOTILLA_TEST_SEED=.*/g) ?? []).toSorted();
  expect(commands).toEqual(
    ["compared", "drawn", "stray", "unloadable"].map(
      (name) => `FLOTILLA_TEST_SEED=77 npx vitest run --project "a, b" ${name}.test.js`,
    ),
  );
  for (const message of ['+   "surplus"', "drew 77,78", "nobody awaits it", "at the top"])
    expect(failures).toContain(message);
  expect(run(commands[1] as string, "second")).toMatch(/^Failed .*\n.*\n {2}× a drawn case\n +drew 77,78\n\n$/);
});
