import { execFile } from "node:child_process";
import { cp, readdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, test } from "vitest";
import { compiled } from "../built/compiled.ts";
import { makeProject, type Project } from "../package/project.ts";
import { keep } from "./versions.ts";

let project: Project;
beforeAll(async () => {
  project = await makeProject();
  const programs = compiled("test/compatibility/programs");
  for (const file of await readdir(programs)) await cp(join(programs, file), join(project.folder, file));
});
afterAll(() => project[Symbol.asyncDispose]());

const PROGRAMS = {
  "4c49051": ["cluster", "machines", "key-value", "raft", "storage", "histories", "lab"],
  "90eb0ef": ["objects", "engines"],
  ec3c4a1: ["checks"],
};

// Concurrent, since these programs mostly wait for elections and threads.
test.concurrent.each(Object.entries(PROGRAMS).flatMap(([version, names]) => names.map((name) => ({ name, version }))))(
  "the program $name, written for $version, runs to its end with the built package",
  ({ name, version }) =>
    keep("programs", version, async () => {
      await promisify(execFile)(process.execPath, [`${name}.js`], { cwd: project.folder });
    }),
);
