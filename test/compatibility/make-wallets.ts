// Makes wallets.<commit>.tar.br with the build of a release that records no versions: node make-wallets.ts <checkout>
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { brotliCompressSync } from "node:zlib";
import type * as flotilla from "../../src/index.ts";

const [checkout = "", directory, name = ""] = process.argv.slice(2);

/** Version 1 accepts four payments of 100. With `staggered`, p1 has a snapshot of one, p2 of three, and p3 none. */
async function write(directory: string): Promise<void> {
  const { Supervisor }: typeof flotilla = await import(pathToFileURL(resolve(checkout, "dist/index.js")).href);
  const options = { version: 1, durable: name.includes("durable") };
  const module = new URL("../machine/fixtures/wallet.js", import.meta.url);
  const supervisor = await Supervisor.start({ directory, machine: { module, options } });
  const session = supervisor.session();
  for (const snapshotter of [0, undefined, 1, undefined]) {
    const { index } = await session.propose(100, { timeoutMs: 60_000 });
    const peer = name.includes("staggered") && snapshotter !== undefined ? supervisor.peers[snapshotter] : undefined;
    await peer?.query(null, { consistency: "local", minIndex: index, timeoutMs: 60_000 });
    await peer?.snapshot();
  }
  if (name.includes("killed")) process.kill(process.pid, "SIGKILL");
  await supervisor.stop();
}

if (directory !== undefined) await write(directory);
else {
  const folder = mkdtempSync(join(tmpdir(), "wallets-"));
  for (const name of ["stopped", "staggered-killed", "durable-stopped", "durable-staggered-killed"]) {
    const args = [...process.execArgv, fileURLToPath(import.meta.url), checkout, join(folder, name), name];
    spawnSync(process.execPath, args, { stdio: "inherit" });
  }
  const commit = execFileSync("git", ["rev-parse", "--short=7", "HEAD"], { cwd: checkout, encoding: "utf8" }).trim();
  const tar = execFileSync("tar", ["-c", "--sparse", "-C", folder, "."], { maxBuffer: 1 << 30 });
  writeFileSync(new URL(`data/wallets.${commit.slice(0, 7)}.tar.br`, import.meta.url), brotliCompressSync(tar));
  rmSync(folder, { recursive: true });
}
