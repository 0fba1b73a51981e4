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

// Concurrent, since these programs mostly wait for elections and threads.
test.concurrent.each(["cluster", "machines", "key-value", "raft", "storage", "histories", "lab"])(
  "the program %s, written for 4c49051, runs to its end with the built package",
  (name) =>
    keep("programs", "4c49051", async () => {
      await promisify(execFile)(process.execPath, [`${name}.js`], { cwd: project.folder });
    }),
);
