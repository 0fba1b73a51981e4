import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "../../scripts/builds/inputs.mjs";
import { smallCheckout } from "./small-checkout.ts";

// Tests `npm run bench`, `npx flotilla` and the build that they run on.

const run = promisify(execFile);
const ECHO = 'console.log(process.argv.slice(2).join("|"));';

/** An installed checkout without git, whose command prints its arguments. */
function installed() {
  const temporary = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-clone-")));
  onTestFinished(() => rmSync(temporary, { recursive: true }));
  const root = join(temporary, "my clone #1");
  const checkout = smallCheckout(root);
  for (const tool of ["typescript", "rolldown"]) {
    cpSync(join(root, tool), join(root, "node_modules", tool), { recursive: true });
  }
  checkout.write("src/cli/main.js", ECHO);
  checkout.write("src/tools/bench/benches.js", 'export const BENCHES = [{ name: "throughput" }, { name: "reads" }];');
  const script = async (name: string, args: string[] = [], fault = "") => {
    const options = { cwd: root, env: { ...process.env, AFTER_COMPILING: fault } };
    return (await run(process.execPath, [`scripts/${name}.mjs`, ...args], options)).stdout.trim();
  };
  return { ...checkout, root, script };
}

test("`npx flotilla` builds `dist` after a change, unless the clone is linked from elsewhere or pruned", async () => {
  const { root, script, write, builds } = installed();
  expect(await script("flotilla", ["lab", "3A"])).toBe("lab|3A");
  expect(await script("flotilla", ["lab"])).toBe("lab");
  expect(builds()).toBe(1);

  write("src/cli/main.js", 'console.log("edited");');
  const linked = await run(process.execPath, [join(root, "scripts/flotilla.mjs"), "lab"], { cwd: join(root, "..") });
  expect(linked).toEqual({ stdout: "lab\n", stderr: "" });
  expect(await script("flotilla")).toBe("edited");

  write("src/cli/main.js", ECHO);
  // `npm prune --omit=dev` keeps the compiler.
  rmSync(join(root, "node_modules/rolldown"), { recursive: true });
  expect(await script("flotilla")).toBe("edited");
  rmSync(join(root, "dist"), { recursive: true });
  await expect(script("flotilla")).rejects.toThrow("with `npm ci`");
});

test("a build that has failed, was killed or has lost a file is not used", async () => {
  const { root, script, builds } = installed();
  await expect(script("flotilla", [], 'console.log("bad syntax"); process.exit(1)')).rejects.toThrow("bad syntax");
  await expect(script("flotilla", [], 'process.kill(process.ppid, "SIGKILL")')).rejects.toMatchObject({ stdout: "" });
  expect(await script("flotilla", ["demo"])).toBe("demo");
  const folders = readdirSync(join(root, ".build/full"));
  expect(folders).toHaveLength(1);
  rmSync(join(root, `.build/full/${folders[0]}/dist/index.js`));
  await script("flotilla");
  expect(builds()).toBe(4);
});

test("`npx flotilla` works although an overlapping run removes `dist` during each copy", async () => {
  const { root, write } = installed();
  const overlap = `
    const fs = require("node:fs/promises");
    const { cp } = fs;
    fs.cp = (...args) => cp(...args).then(() => fs.rm("dist", { recursive: true, force: true }));
    require("node:module").syncBuiltinESMExports();
  `;
  write("overlap.cjs", overlap);
  const args = ["--require", "./overlap.cjs", "scripts/flotilla.mjs", "lab"];
  expect((await run(process.execPath, args, { cwd: root })).stdout).toBe("lab\n");
});

test("a source that changes during the build is built again", async () => {
  const edit = 'fs.writeFileSync("src/cli/main.js", "console.log(`edited`)")';
  expect(await installed().script("flotilla", [], edit)).toBe("edited");
});

test("`npm run bench` runs a short default, or what is named", async () => {
  const { script, write } = installed();
  write("bench/own.ts", ECHO);
  expect(await script("bench", ["--peers", "3"])).toBe("bench|throughput|--quick|--peers|3");
  expect(await script("bench", ["bench/reads.ts", "throughput"])).toBe("bench|reads|throughput");
  expect(await script("bench", ["--quick", "reads"])).toBe("bench|--quick|reads");
  expect(await script("bench", ["own", "7"])).toBe("7");
  await expect(script("bench", ["raeds"])).rejects.toThrow(/no benchmark "raeds".*reads.*own/s);
});

test("a benchmark replaces a missing, partial or stale build, and so do overlapping builds", async () => {
  const { root, script } = installed();
  for (const spoil of [
    () => {},
    () => rmSync(join(root, "dist/cli/main.js")),
    () => renameSync(join(root, "src/index.js"), join(root, "src/renamed.js")),
  ]) {
    spoil();
    expect(await script("bench", ["reads"])).toBe("bench|reads");
    rmSync(join(root, "dist/cli"), { recursive: true });
    await Promise.all([script("prepare"), script("build")]);
  }
  expect(readdirSync(join(root, "dist"))).toEqual(["cli", "renamed.js", "tools"]);
});

test("a benchmark of this repository measures the built package", async () => {
  const { stdout } = await run(process.execPath, ["scripts/bench.mjs", "start", "--runs", "1"], { cwd: ROOT });
  expect(stdout).toMatch(/first commit ms/);
  expect(stdout).toMatch(/^flotilla +built /m);
});
