import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, linkSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { readLibc } from "../../src/base/system/platform.ts";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import * as copying from "../../src/storage/backup/copy-store.ts";
import { LmdbStore, noGate } from "../../src/storage/index.ts";
import { inspectStore } from "../../src/storage/inspection/inspect-store.ts";
import { openForReading } from "../../src/storage/inspection/lmdb-reader.ts";
import { readablePath } from "../../src/storage/inspection/readable-path.ts";
import { dataFile, foreignLibc, lockFile } from "../../src/storage/lmdb/lmdb-file.ts";
import { builtUrl } from "../built/compiled.ts";
import { canRecord } from "../soak/power/recording.ts";
import { OPTIONS } from "../storage/fixtures/options.ts";
import { temporaryFolder } from "../storage/fixtures/stores.ts";

const run = promisify(execFile);
const hasGlibc = readLibc() === "glibc";

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

/** Compiles a fixture. @returns the environment of a process that preloads it. */
async function preloading(name: string): Promise<NodeJS.ProcessEnv> {
  const library = join(folder(), `${name}.so`);
  const source = fileURLToPath(new URL(`fixtures/${name}.c`, import.meta.url));
  await run("cc", ["-shared", "-fPIC", "-o", library, source, "-ldl"]);
  return { ...process.env, LD_PRELOAD: library };
}

it.runIf(hasGlibc && canRecord())("a writer or a reader opens a store while its last user closes it", async () => {
  const path = folder();
  const openForWriting = () => LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate });
  await (await openForWriting()).close();
  const env = await preloading("slow-close");
  for (const open of [openForWriting, () => openForReading(path)]) {
    const program = `require("lmdb").open(process.argv[1], { readOnly: true, noSubdir: false }).close()`;
    const last = spawn(process.execPath, ["-e", program, path], { env });
    const exit = once(last, "exit");
    await once(last.stdout, "data");
    await (await open()).close();
    expect(await exit).toEqual([0, null]);
  }
});

it.runIf(hasGlibc && canRecord())("a store waits for each lock that the system refuses, as macOS does", async () => {
  const program = `
    import { LmdbStore, noGate } from ${JSON.stringify(new URL("src/storage/index.js", builtUrl()))};
    const options = { ...${JSON.stringify({ ...OPTIONS, path: folder() })}, gate: noGate };
    for (const durability of ["disk", "process", "disk"]) {
      const store = await LmdbStore.open({ ...options, durability });
      const currentTerm = store.state.hardState.currentTerm + 1;
      store.machine.freeze().release();
      store.save({ ...${JSON.stringify(EMPTY_SAVE)}, hardState: { currentTerm, votedFor: undefined } });
      await store.close();
      console.log("term", currentTerm);
    }`;
  const env = await preloading("refuse-locks");
  const { stdout, stderr } = await run(process.execPath, ["--input-type=module", "-e", program], { env });
  expect(stdout).toMatch(/^(refused\n)+term 1\n(refused\n)+term 2\n(refused\n)+term 3\n$/);
  expect(stderr).toBe("");
});

describe.runIf(hasGlibc)("a store whose lock file was initialized with musl", () => {
  const open = (path: string) => LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate });

  /** glibc takes the first word of musl's mutex, its type, for the id of a thread that holds it. */
  async function withMuslMutex(isOpen: boolean): Promise<string> {
    const path = folder();
    const store = await open(path);
    onTestFinished(() => store.close());
    if (!isOpen) await store.close();
    // Another process writes the file, since this one would lose its locks by closing it.
    const program = `
      const mutex = new Uint32Array(10).fill(128 | 4, 0, 1);
      fs.writeSync(fs.openSync(process.argv[1], "r+"), mutex, 0, mutex.byteLength, 24);`;
    await run(process.execPath, ["-e", program, lockFile(path)]);
    return path;
  }

  it("is read from a copy while it is open", async () => {
    const path = await withMuslMutex(true);
    expect(await inspectStore(path)).toMatchObject({ problems: [], incarnation: 1 });
  });

  it("is refused, with advice, if it changes during the copy", async () => {
    const path = await withMuslMutex(true);
    const { filesOf } = copying;
    const spy = vi.spyOn(copying, "filesOf").mockImplementation((from) => {
      appendFileSync(dataFile(path), Buffer.alloc(4_096));
      return filesOf(from);
    });
    onTestFinished(() => spy.mockRestore());
    const onCopy = async (copy: string) => onTestFinished(() => rmSync(copy, { recursive: true }));
    const advice = "the same C library as its writer, musl. Run this in the app's container";
    await expect(readablePath(path, onCopy)).rejects.toThrow(advice);
  });

  it("gets a new lock file from its next writer, since a reader may still hold the old one", async () => {
    const path = await withMuslMutex(false);
    expect(foreignLibc(path)).toBe("musl");
    const old = join(folder(), "old");
    linkSync(lockFile(path), old);
    await (await open(path)).close();
    expect(statSync(lockFile(path)).ino).not.toBe(statSync(old).ino);
    expect(foreignLibc(path)).toBeUndefined();
  });
});
