import { mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { canRecord } from "../power/recording.ts";
import { type KillOptions, runKilled } from "./run-killed.ts";

const PROGRAM = `
  process.chdir(process.argv[1]);
  fs.mkdirSync("a");
  console.log("ready");
  new worker_threads.Worker('require("fs").writeFileSync("b", "text")', { eval: true }).on("exit", () => fs.promises.rename("b", "c"));
`;

async function run(options: Omit<KillOptions, "roots">) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "killed-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const { isKilled, operations } = await runKilled(["-e", PROGRAM, root], { roots: [root], ...options });
  return { isKilled, operations: operations.map((line) => line.replace(`${root}/`, "")), left: readdirSync(root) };
}

describe.runIf(canRecord())("runKilled", () => {
  it("lists the operations of all threads", async () => {
    const operations = ["mkdir a", "create b", "write b", "rename c"];
    expect(await run({})).toEqual({ isKilled: false, operations, left: ["a", "c"] });
  });

  it("kills before the operation", async () => {
    expect(await run({ at: 4 })).toMatchObject({ isKilled: true, left: ["a", "b"] });
  });

  it("can begin to count at the first output", async () => {
    expect(await run({ at: 1, afterOutput: true })).toEqual({ isKilled: true, operations: ["create b"], left: ["a"] });
  });
});
