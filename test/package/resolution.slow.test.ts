import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { makeProject } from "./project.ts";

/**
 * Resolves a new symbolic link after each step, and every millisecond during it. Prints the steps in
 * which Node.js did not follow one; see src/base/system/special-files.ts.
 */
const APP = `
  import { execFileSync } from "node:child_process";
  import { linkSync, mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
  import { createRequire } from "node:module";
  import { createServer } from "node:net";
  import { open } from "flotilla";
  import { removeFile, removeTree, removeTreeSync } from "./node_modules/flotilla/dist/base/system/busy-files.js";

  const { resolve } = createRequire(import.meta.url);
  mkdirSync("links");
  writeFileSync("target.js", "");
  const target = resolve("./target.js");
  const broken = new Set();
  let links = 0;
  async function step(name, action) {
    const check = () => {
      const link = "./links/" + links++ + ".js";
      symlinkSync(target, link);
      if (resolve(link) === target) return;
      broken.add(name);
      statSync(".");
    };
    const timer = setInterval(check, 1);
    const result = await action();
    clearInterval(timer);
    check();
    return result;
  }

  execFileSync("mkfifo", ["fifo"]);
  class Counter { n = 0; add() { return ++this.n; } }
  for (const attach of [false, true]) {
    const options = { directory: "data", peers: 1, durability: "process", attach };
    const app = await step("open", () => open({ Counter }, options));
    await step("call", () => app.Counter.get("a").add());
    if (!attach) await step("backup", () => app.supervisor.backup("fifo").catch(() => {}));
    await step("stop", () => app.stop());
  }
  const server = createServer().listen("socket");
  for (const [remove, path] of [[removeFile, "tree/socket"], [removeTreeSync, "tree"], [removeTree, "tree"]]) {
    mkdirSync("tree", { recursive: true });
    linkSync("socket", "tree/socket");
    await step(remove.name, () => remove(path));
  }
  server.close();
  console.log(JSON.stringify([...broken]));
`;

test.skipIf(process.platform === "win32")("the app's imports follow symbolic links at all times", async () => {
  await using project = await makeProject();
  await project.write("app.js", APP);
  const { stdout } = await promisify(execFile)(process.execPath, ["app.js"], { cwd: project.folder });
  expect(JSON.parse(stdout)).toEqual([]);
});
