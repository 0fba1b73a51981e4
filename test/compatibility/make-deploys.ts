// Makes deploys.<commit>.tar.br with the build of a release in which a machine without `appliesSince` replayed all commands,
// and migrated its state at a start: node make-deploys.ts <checkout> <commit>
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as flotilla from "../../src/index.ts";
import { pack, removeLock } from "./versions.ts";

const [checkout = "", commit = "", directory, version] = process.argv.slice(2);
const PATIENT = { timeoutMs: 60_000 };

/** Version 1 accepts two payments of 100 with a snapshot between them, and is killed. Version 2 accepts a third. */
async function write(directory: string, version: number): Promise<void> {
  const { Supervisor }: typeof flotilla = await import(pathToFileURL(resolve(checkout, "dist/index.js")).href);
  const options = { version, durable: directory.includes("durable"), ignoresContext: true };
  const module = new URL("../machine/fixtures/wallet.js", import.meta.url);
  const supervisor = await Supervisor.start({ directory, machine: { module, options } });
  await supervisor.propose(100, PATIENT);
  if (version === 1) {
    await supervisor.snapshot(PATIENT);
    await supervisor.propose(100, PATIENT);
  }
  console.log(directory, await supervisor.query(null, PATIENT));
  if (version === 1 || directory.endsWith("killed")) process.kill(process.pid, "SIGKILL");
  await supervisor.stop();
}

if (directory !== undefined) await write(directory, Number(version));
else {
  const folder = mkdtempSync(join(tmpdir(), "deploys-"));
  for (const name of ["stopped", "killed", "durable-stopped", "durable-killed"]) {
    const args = [...process.execArgv, fileURLToPath(import.meta.url), checkout, commit, join(folder, name)];
    for (const version of ["1", "2"]) spawnSync(process.execPath, [...args, version], { stdio: "inherit" });
    removeLock(join(folder, name));
  }
  pack(folder, fileURLToPath(new URL(`data/deploys.${commit}.tar.br`, import.meta.url)));
  rmSync(folder, { recursive: true });
}
