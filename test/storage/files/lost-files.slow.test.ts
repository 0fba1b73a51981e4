import { chownSync, cpSync, readdirSync, renameSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { markDiverged } from "../../../src/storage/files/divergence.ts";
import { type Durability, LmdbStore, noGate } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { JOURNAL_BYTES } from "../../../src/storage/journal/journal-file.ts";
import { VALUE_FILE_BYTES } from "../../../src/storage/journal/value-files.ts";
import { performance } from "../../../src/timers.ts";
import { batchAfter, lastBatch, saveBatches } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const SHORT = 10;
const LONG = 10_000;

let folder: ReturnType<typeof temporaryFolder>;
let path: string;
let copies = 0;
const stores: LmdbStore[] = [];

beforeEach(() => {
  folder = temporaryFolder();
  path = join(folder.path, "peer");
});

afterEach(async () => {
  vi.restoreAllMocks();
  for (const store of stores.splice(0)) await store.close();
  folder.remove();
});

async function open(at = path, durability: Durability = "disk", born = at !== path): Promise<LmdbStore> {
  const store = await LmdbStore.open({ ...OPTIONS, path: at, durability, gate: noGate, born });
  stores.push(store);
  return store;
}

/** A copy of the store, as a kill would leave it now. */
function left(): string {
  const copy = join(folder.path, `left.${++copies}`);
  cpSync(path, copy, { recursive: true });
  return copy;
}

/** Appends entries of these sizes, each in a save of its own. */
function append(store: LmdbStore, ...sizes: number[]): void {
  for (const size of sizes) {
    const last = store.read(1, 1e9).at(-1) ?? lastBatch(store, 1);
    saveBatches(store, batchAfter(last, { data: "x".repeat(size) }));
  }
}

/** Both the most cursory inspection and the peer must refuse the store, and name the file. */
async function expectRefused(at: string, name: string, durability: Durability = "disk"): Promise<void> {
  expect((await inspectStore(at, { depth: "ends" })).problems[0]).toContain(name);
  await expect(open(at, durability)).rejects.toMatchObject({
    code: expect.stringMatching(/^ERR_STORAGE_(CORRUPT|LOST)$/),
    message: expect.stringContaining(name),
  });
}

describe("a killed store", () => {
  it.each([
    ["deleted", (file: string) => rmSync(file)],
    ["emptied", (file: string) => truncateSync(file)],
  ])("is refused if the value file with only its last save was %s", async (_how, damage) => {
    append(await open(), SHORT, LONG);
    const copy = left();
    damage(join(copy, "values.1"));
    await expectRefused(copy, "values.1");
  });

  it.each([
    ["journal", SHORT],
    ["values.1", LONG],
  ])("is refused with an older %s, unless only the last save is missing, as if it was torn", async (name, size) => {
    const store = await open();
    append(store, size);
    const older = left();
    append(store, size);
    const torn = left();
    append(store, size);
    const damaged = left();
    for (const copy of [torn, damaged]) cpSync(join(older, name), join(copy, name));
    expect((await open(torn)).state.lastIndex).toBe(2);
    await expectRefused(damaged, name);
  });

  it("is refused if its journal is all zeros", async () => {
    append(await open(), SHORT, SHORT);
    const copy = left();
    writeFileSync(join(copy, "journal"), Buffer.alloc(JOURNAL_BYTES));
    await expectRefused(copy, "journal");
  });

  it("opens whole whatever has happened to its bookmark, lock file and turns", async () => {
    await (await open()).close();
    const older = left();
    append(await open(), LONG, SHORT, LONG);
    for (const name of ["bookmark", "lock.mdb", "turns"]) {
      for (const damage of [
        (file: string) => rmSync(file),
        (file: string) => truncateSync(file, 5),
        (file: string) => writeFileSync(file, Buffer.alloc(statSync(file).size, 0x3f)),
        (file: string) => cpSync(join(older, name), file),
      ]) {
        const copy = left();
        damage(join(copy, name));
        const reader = await openForReading(copy);
        await reader.close();
        expect(reader.journalProblem).toBeUndefined();
        expect((await open(copy)).state.lastIndex).toBe(4);
      }
    }
  });
});

describe.each(["disk", "process"] as const)("with durability %s", (durability) => {
  it.each(["stopped", "killed"])("a %s store is refused with the data file of its previous run", async (how) => {
    await (await open(path, durability)).close();
    const older = left();
    const store = await open(path, durability);
    append(store, SHORT);
    if (how === "stopped") await store.close();
    const copy = left();
    cpSync(join(older, "data.mdb"), join(copy, "data.mdb"));
    await expectRefused(copy, "data.mdb", durability);
  });

  it("a store with a truncated data file is refused before LMDB reads past its end", async () => {
    const store = await open(path, durability);
    append(store, SHORT);
    await store.close();
    const copy = left();
    truncateSync(join(copy, "data.mdb"), statSync(join(copy, "data.mdb")).size >> 1);
    await expectRefused(copy, "data.mdb", durability);
  });

  const names = ["", "data.mdb", "lock.mdb", ...(durability === "disk" ? ["journal", "values.1", "values.2"] : [])];
  it.each(names.flatMap((name) => ["deleted", "replaced"].map((how) => [name, how])))(
    "saves fail soon after ./%s was %s",
    async (name, how) => {
      const store = await open(path, durability);
      append(store, VALUE_FILE_BYTES, LONG);
      const save = () => store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 5, votedFor: undefined } });
      const clock = vi.spyOn(performance, "now");
      clock.mockReturnValue(performance.now() + 500);
      save();
      const copy = left();
      rmSync(join(path, name), { recursive: true });
      if (how === "replaced") renameSync(join(copy, name), join(path, name));
      clock.mockReturnValue(performance.now() + 500);
      const lost = { code: "ERR_STORAGE_LOST", message: expect.stringContaining(`${name} was ${how}`) };
      expect(save).toThrow(expect.objectContaining(lost));
      expect(save).toThrow(expect.objectContaining(lost));
    },
  );
});

it.runIf(process.geteuid?.() === 0)("the files that root creates belong to the owner of the directory", async () => {
  const owner = 65_534;
  chownSync(folder.path, owner, owner);
  const store = await open();
  append(store, LONG);
  await store.close();
  await markDiverged(path, "a test");
  rmSync(join(path, "lock.mdb"));
  await (await openForReading(path)).close();
  const names = readdirSync(path);
  expect(names).toEqual(["bookmark", "data.mdb", "diverged", "journal", "lock.mdb", "turns", "values.1"]);
  expect(["", ...names].filter((name) => statSync(join(path, name)).uid !== owner)).toEqual([]);
});
