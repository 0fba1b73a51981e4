import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { replicate, Supervisor } from "../../../src/index.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";
import { compiled } from "../../built/compiled.ts";

/** Writes a module that exports a state machine, and runs `code` while it is loaded. */
function moduleWith(code: string): URL {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-loading-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const source = `import { replicate, Supervisor } from ${JSON.stringify(pathToFileURL(compiled("src/index.ts")))};
    export default class App { apply() {} query() {} snapshot() { return new Uint8Array(); } restore() {} }
    // Threads inherit the environment, so this bounds the test if nothing is refused.
    if ((process.env.DEPTH = (process.env.DEPTH ?? "") + "x").length < 3) { ${code} }`;
  writeFileSync(join(folder, "app.mjs"), source);
  return pathToFileURL(join(folder, "app.mjs"));
}

const REFUSAL = { code: "ERR_MACHINE_MODULE", message: expect.stringContaining("a file of its own") };

it("refuses a state machine whose module starts a cluster of itself", async () => {
  const machine = moduleWith("await Supervisor.start({ machine: import.meta.url, peers: 1 });");
  expect(await raftError(Supervisor.start({ machine, peers: 1 }))).toMatchObject(REFUSAL);
});

it("refuses a class whose module replicates itself", async () => {
  const source = moduleWith("await replicate(import.meta.url, { peers: 1 });");
  expect(await raftError(replicate(source, { peers: 1 }))).toMatchObject(REFUSAL);
});

it("lets a module start another cluster", async () => {
  const machine = moduleWith("await (await Supervisor.start({ peers: 1 })).stop();");
  await using supervisor = await Supervisor.start({ machine, peers: 1 });
  expect(await supervisor.leader()).toBeDefined();
});
