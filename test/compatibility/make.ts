import { execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Stored, Written } from "./content.ts";
import { pack, removeLock } from "./versions.ts";
import type { WriterOptions } from "./writer.ts";

// Makes a version of flotilla write the files that later versions must be able to read; see README.md.
//
//   node test/compatibility/make.ts <checkout in which that version is built>

type Kind = Pick<Stored, "machine" | "durability" | "isKilled">;

const KINDS: Readonly<Record<string, Kind>> = {
  "memory-stopped": { machine: "memory", durability: "disk", isKilled: false },
  "memory-killed": { machine: "memory", durability: "disk", isKilled: true },
  "memory-killed-unsynced": { machine: "memory", durability: "process", isKilled: true },
  "durable-stopped": { machine: "durable", durability: "disk", isKilled: false },
  "durable-killed": { machine: "durable", durability: "disk", isKilled: true },
  "own-stopped": { machine: "own", durability: "disk", isKilled: false },
  "own-killed": { machine: "own", durability: "disk", isKilled: true },
};

const run = promisify(execFile);
const [given] = process.argv.slice(2);
if (given === undefined) throw new Error("expected the path of a checkout in which flotilla is built");
const checkout = resolve(given);
const built = pathToFileURL(join(checkout, "dist")).href;
const { stdout } = await run("git", ["rev-parse", "--short=7", "HEAD"], { cwd: checkout });
const version = fileURLToPath(new URL(`data/${stdout.trim()}`, import.meta.url));
await mkdir(version, { recursive: true });
const temporary = await mkdtemp(join(tmpdir(), "flotilla-promises-"));
try {
  for (const [name, kind] of Object.entries(KINDS)) await make(`${name}.tar.br`, () => makeDirectory(name, kind));
  await make("recorded.tar.br", makeRecords);
  await make("bench.json", makeFigures);
  await run("npx", ["biome", "format", "--write", version], { cwd: fileURLToPath(new URL(".", import.meta.url)) });
} finally {
  await rm(temporary, { recursive: true, force: true });
}

/** Makes a file, unless it exists: old files are never replaced, since they could not be made again. */
async function make(file: string, work: () => Promise<void>): Promise<void> {
  if (existsSync(join(version, file))) return;
  console.log(`${stdout.trim()}/${file}`);
  await work();
}

async function makeDirectory(name: string, kind: Kind): Promise<void> {
  const directory = join(temporary, "directory");
  // Tries later and later kills until one leaves a half-written snapshot. A durable machine writes none.
  for (let killAfterMs = 10; ; killAfterMs = (killAfterMs + 7) % 60) {
    const written = await fill({ ...kind, directory, killAfterMs, flotilla: `${built}/index.js` });
    removeLock(directory);
    if (!kind.isKilled || kind.machine === "durable" || (await isSnapshotHalfTaken(directory))) {
      const stored: Stored = { ...kind, ...written };
      await writeFile(join(version, `${name}.json`), `${JSON.stringify(stored)}\n`);
      pack(directory, join(version, `${name}.tar.br`));
      await rm(directory, { recursive: true });
      return;
    }
    await rm(directory, { recursive: true });
  }
}

/** Makes a recording of a cluster, and a history of its clients. */
async function makeRecords(): Promise<void> {
  const folder = join(temporary, "records");
  const recorder = fileURLToPath(new URL("recorder.ts", import.meta.url));
  await run(process.execPath, [recorder, checkout, folder]);
  pack(folder, join(version, "recorded.tar.br"));
}

async function fill(options: WriterOptions): Promise<Written> {
  const writer = fileURLToPath(new URL("writer.ts", import.meta.url));
  const child = spawn(process.execPath, [writer, JSON.stringify(options)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = new Promise<unknown>((resolve) => child.once("close", (code, signal) => resolve(signal ?? code)));
  const writes: Record<string, [acknowledged: number, proposed: number]> = {};
  const deleted: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    const [what, key = "", version] = line.split(" ");
    if (what === "deleted") {
      deleted.push(key);
      delete writes[key];
      continue;
    }
    writes[key] ??= [0, 0];
    writes[key][what === "acknowledged" ? 0 : 1] = Number(version);
  }
  const end = await closed;
  if (end !== (options.isKilled ? "SIGKILL" : 0)) throw new Error(`the writer ended with ${end}`);
  return { writes, deleted };
}

/** Whether a store has records of an incomplete snapshot. Inspects a copy, since an inspection writes files. */
async function isSnapshotHalfTaken(directory: string): Promise<boolean> {
  const copy = join(temporary, "copy");
  await cp(directory, copy, { recursive: true });
  try {
    const { stdout } = await run(process.execPath, [join(checkout, "dist/cli/main.js"), "inspect", copy, "--json"]);
    const { stores } = JSON.parse(stdout) as { readonly stores: readonly { readonly records: { unused: number } }[] };
    return stores.some(({ records }) => records.unused > 0);
  } finally {
    await rm(copy, { recursive: true });
  }
}

/** Saves the results of a benchmark, as `--json` writes them. */
async function makeFigures(): Promise<void> {
  const args = ["bench", "start", "--peers", "1", "--runs", "1", "--json", join(version, "bench.json")];
  await run(process.execPath, [join(checkout, "dist/cli/main.js"), ...args]);
}
