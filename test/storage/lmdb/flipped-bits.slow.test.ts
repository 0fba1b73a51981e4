import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { hashSeed, type Random, seededRandom } from "../../../src/base/random.ts";
import { enqueue, open, schedule } from "../../../src/index.ts";
import { EMPTY_SAVE, type HardState } from "../../../src/raft/effects.ts";
import { type Batch, markExclusive } from "../../../src/raft/entry.ts";
import { noGate } from "../../../src/storage/gate.ts";
import { checkPages } from "../../../src/storage/inspection/pages.ts";
import { dataFile } from "../../../src/storage/lmdb/lmdb-file.ts";
import { keyText } from "../../../src/storage/lmdb/machine-keys.ts";
import { LmdbStore, type LmdbStoreOptions } from "../../../src/storage/lmdb.ts";
import type { AppliedState } from "../../../src/storage/store.ts";
import { CHECKSUM_BYTES, decodeRecord } from "../../../src/storage/tables/codec.ts";
import type { Meta } from "../../../src/storage/tables/layout.ts";
import type { FrozenTable } from "../../../src/storage/tables/records.ts";
import { seeds } from "../../built/seed.ts";
import { batchAfter } from "../fixtures/batches.ts";
import { type Field, flipBit, liveFields } from "../fixtures/live-bits.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";

class User {
  static indexes = { byEmail: { fields: ["email"], unique: true } } as const;
  email = "";
  notes = "";

  register(email: string, notes: string): void {
    this.email = email;
    this.notes = notes;
    schedule(this, "remind", { in: 3_600_000 });
    enqueue("welcome", { email });
  }

  remind(): void {}
}

/** What a store must answer. */
interface Oracle {
  readonly records: ReadonlyMap<string, Uint8Array>;
  readonly batches: readonly Batch[];
  readonly hardState: HardState;
  readonly applied: AppliedState;
}

const END = "\uffff";

function pick<T>(random: Random, items: readonly T[]): T {
  return items[Math.floor(random() * items.length)] as T;
}

/** Lets an app write a store. The long ids give its tree three levels of small pages. */
async function writeStore(directory: string, durability: "disk" | "process"): Promise<void> {
  const app = await open({ User }, { directory, durability, peers: 1 });
  try {
    const register = (n: number) =>
      app.User.get(`${"u".repeat(100)}${n}`, { timeoutMs: 60_000, idempotencyKey: `register-${n}` }).register(
        `${n}@example.com`,
        "n".repeat(n % 20 === 0 ? 9_000 : n),
      );
    await Promise.all(Array.from({ length: 120 }, (_, n) => register(n)));
  } finally {
    await app.stop();
  }
}

/** Reads the identity and the state of a closed store through LMDB, and so independently of the code under test. */
function readThroughLmdb(path: string) {
  return withTables(path, ({ meta, machine }) => {
    const read = <Key extends keyof Meta>(key: Key) =>
      decodeRecord("meta", key, meta.get(key) ?? new Uint8Array()) as Meta[Key];
    const records = new Map<string, Uint8Array>();
    for (const { key, value } of machine.getRange()) {
      const text = keyText(key);
      if (text[0] === read("machine")?.side) records.set(text.slice(1), Buffer.from(value.subarray(CHECKSUM_BYTES)));
    }
    return { identity: read("identity"), configuration: read("configuration"), records };
  });
}

/** Plans a save that removes a run of keys near `near`, changes and adds others, and extends the log. */
function planSave(random: Random, before: Oracle, near: string, removals: number) {
  const keys = [...before.records.keys()].sort();
  const found = keys.findIndex((key) => key >= near);
  const middle = near === "" || found === -1 ? random() * keys.length : found;
  const around = (reach: number) => Math.max(0, Math.floor(middle + (random() - 0.5) * reach));
  const changes = new Map<string, Uint8Array | undefined>();
  const from = around(3 * removals);
  for (const key of keys.slice(from, from + removals)) changes.set(key, undefined);
  for (let count = Math.floor(random() * 4); count > 0; count--) {
    const key = keys[around(30)] ?? "last";
    const length = before.records.get(key)?.length ?? 10;
    changes.set(random() < 0.5 ? key : `${key}+`, Buffer.alloc(length, Math.floor(random() * 256)));
  }
  const records = new Map(before.records);
  for (const [key, value] of changes) {
    if (value === undefined) records.delete(key);
    else records.set(key, value);
  }
  const batch = batchAfter(before.batches.at(-1) as Batch, { data: "x".repeat(pick(random, [10, 500, 9_000])) });
  // As in a peer, the store then writes the checksum into the batch itself, which the oracle keeps.
  markExclusive(batch);
  const applied = { ...before.applied, index: batch.lastIndex };
  const hardState = { currentTerm: before.hardState.currentTerm + 1, votedFor: undefined };
  const change = { applied, records: Array.from(changes, ([key, value]) => ({ key, value })) };
  return {
    after: { records, batches: [...before.batches, batch], hardState, applied },
    save: (store: LmdbStore) => store.save({ ...EMPTY_SAVE, hardState, batches: [batch] }, change),
  };
}

/** Compares answers with an oracle. A refusal is no wrong answer, and the other questions are still asked. */
class Examination {
  readonly wrong: string[] = [];
  refusals = 0;

  refused(error: unknown): undefined {
    // A store whose meta page changes while it is open reports that its file was overwritten.
    if (!(error instanceof RaftError && ["ERR_STORAGE_CORRUPT", "ERR_STORAGE_LOST"].includes(error.code))) throw error;
    this.refusals++;
    return undefined;
  }

  ask(question: string, isRight: () => boolean): void {
    try {
      if (!isRight()) this.wrong.push(question);
    } catch (error) {
      this.refused(error);
    }
  }

  ranges(table: Pick<FrozenTable, "page">, { records }: Oracle): void {
    const keys = [...records.keys()].sort();
    // Neighbouring ranges cover all keys, and each ends both at a bound and at a limit.
    for (let at = 0; at < keys.length; at += 7) {
      const range = { from: at === 0 ? "" : (keys[at] as string), to: keys[at + 7] ?? END };
      for (const [reverse, limit] of [[false, 100] as const, [true, 100] as const, [at % 2 === 0, 1] as const]) {
        const inside = keys.slice(at, at + 7);
        const expected = (reverse ? inside.reverse() : inside).slice(0, limit);
        this.ask(`range ${JSON.stringify({ ...range, reverse, limit })}`, () => {
          const page = table.page({ ...range, reverse, limit });
          return (
            page.length === expected.length &&
            page.every(({ key, value }, n) => key === expected[n] && isSame(value, records.get(key)))
          );
        });
      }
    }
  }

  all(store: LmdbStore, oracle: Oracle, absent: Iterable<string>): void {
    for (const key of [...oracle.records.keys(), ...absent]) {
      this.ask(`get ${key}`, () => isSame(store.machine.get(key), oracle.records.get(key)));
    }
    this.ranges(store.machine, oracle);
    for (const { firstIndex, bytes } of oracle.batches) {
      this.ask(`entry ${firstIndex}`, () => isSame(store.read(firstIndex, 1)[0]?.bytes, bytes));
    }
  }

  state({ state }: LmdbStore, { batches, hardState, applied }: Oracle): void {
    const ends = [batches[0]?.firstIndex, batches.at(-1)?.lastIndex, batches.at(-1)?.term];
    const found = [state.firstIndex, state.lastIndex, state.terms.at(-1)?.term, state.hardState, state.applied];
    this.ask("the state at the start", () => isDeepStrictEqual(found, [...ends, hardState, applied]));
  }
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}

describe.each(["process", "disk"] as const)("one flipped bit in a store with durability %s", (durability) => {
  const folder = temporaryFolder();
  const original = join(folder.path, "app", "p1");
  const path = join(folder.path, "copy");
  let options: LmdbStoreOptions;
  let oracle: Oracle;

  beforeAll(async () => {
    await writeStore(join(folder.path, "app"), durability);
    const { records, ...stored } = await readThroughLmdb(original);
    options = { ...stored, path, durability, born: true, gate: noGate, flushesAtClose: false };
    const store = await LmdbStore.open({ ...options, path: original });
    const { firstIndex, hardState, applied } = store.state;
    oracle = { records, hardState, applied: applied as AppliedState, batches: store.read(firstIndex, 1 << 30) };
    // These saves leave older copies of live pages in the file. The view keeps LMDB from reusing them.
    const view = store.machine.freeze();
    const random = seededRandom(1);
    for (let count = 0; count < 25; count++) {
      const { save, after } = planSave(random, oracle, "", 1);
      save(store);
      oracle = after;
    }
    view.release();
    await store.close();
    expect((await readThroughLmdb(original)).records).toEqual(oracle.records);
  }, 120_000);
  afterAll(() => folder.remove());

  /** Opens a copy of the store, reads it, saves twice, reads it again, and does so after a restart too. */
  async function examine(random: Random, choose: () => Field | undefined): Promise<Examination> {
    rmSync(path, { recursive: true, force: true });
    cpSync(original, path, { recursive: true });
    const exam = new Examination();
    const moment = pick(random, ["at rest", "when open", "after reads"]);
    let near = "";
    const flip = () => {
      const field = choose();
      if (field === undefined) return;
      near = field.near.slice(1);
      flipBit(dataFile(path), field.at + Math.floor(random() * field.length), Math.floor(random() * 8));
    };
    const reopen = () => LmdbStore.open(options).catch((error) => exam.refused(error));
    const absent = new Set([...oracle.records.keys()].filter((_, at) => at % 5 === 0).map((key) => `${key}+`));

    if (moment === "at rest") flip();
    let store = await reopen();
    if (store === undefined) return exam;
    let current = oracle;
    let attempted = oracle;
    try {
      exam.state(store, oracle);
      if (moment === "when open") flip();
      exam.all(store, oracle, absent);
      if (moment === "after reads") flip();
      const view = random() < 0.3 ? store.machine.freeze() : undefined;
      for (const removals of [pick(random, [0, 5, 20, 60]), 10]) {
        const { save, after } = planSave(random, current, near, removals);
        for (const key of current.records.keys()) if (!after.records.has(key)) absent.add(key);
        attempted = after;
        save(store);
        current = after;
      }
      exam.all(store, current, absent);
      if (view !== undefined) exam.ranges(view, oracle);
    } catch (error) {
      exam.refused(error);
    } finally {
      await store.close();
    }

    // A save that notices damage after its commit marks the store, which is then never opened again.
    const isMarked = (error: unknown) => Object(error).code === "ERR_DIVERGED" && exam.refusals > 0;
    store = await LmdbStore.open(options).catch((error) => (isMarked(error) ? undefined : exam.refused(error)));
    if (store === undefined) return exam;
    try {
      // The outcome of a save that has failed is unknown.
      if (store.state.lastIndex === attempted.applied.index) current = attempted;
      exam.state(store, current);
      exam.all(store, current, absent);
    } finally {
      await store.close();
    }
    return exam;
  }

  it("is never reported in a store that has none", async () => {
    for (let seed = 0; seed < 5; seed++) {
      const exam = await examine(seededRandom(hashSeed("1", seed)), () => undefined);
      expect(exam).toMatchObject({ wrong: [], refusals: 0 });
    }
  }, 60_000);

  it.each(seeds(1))("never causes a wrong answer, before or after a save: seed %i", async (seed) => {
    // The pages and the value files differ between the durabilities, but the state's table does not.
    const kinds = [...liveFields(dataFile(original)).keys()].filter(
      (kind) => durability === "process" || /^(log|places) /.test(kind),
    );
    let noticed = 0;
    for (const kind of kinds) {
      const flips = kind.startsWith("machine") ? 3 : 1;
      for (let flip = 0; flip < flips; flip++) {
        const random = seededRandom(hashSeed(String(seed), kind, flip));
        const choose = () => pick(random, liveFields(dataFile(path)).get(kind) ?? []);
        const exam = await examine(random, choose);
        expect(exam.wrong.slice(0, 3), `flip ${flip} of a ${kind}`).toEqual([]);
        if (exam.refusals > 0) noticed++;
      }
    }
    expect(noticed).toBeGreaterThan(kinds.length / 3);
  });

  it.each(["another free page", "one of its own pages"])(
    "is refused in a free list that then names %s",
    async (what) => {
      rmSync(path, { recursive: true, force: true });
      cpSync(original, path, { recursive: true });
      const bytes = readFileSync(dataFile(path));
      const fields = liveFields(dataFile(path));
      // A list begins with its length. A positive word after that is a single page.
      const [first, second] = (fields.get("free leaf value") ?? [])
        .filter(({ at }) => bytes.readBigInt64LE(at) > 0n && bytes.readBigInt64LE(at + 8) > 0n)
        .map(({ at }) => at + 8) as [number, number];
      const from = what === "another free page" ? second : pick(() => 0, fields.get("free leaf header") ?? []).at;
      // A page's header begins with its number.
      bytes.copy(bytes, first, from, from + 8);
      writeFileSync(dataFile(path), bytes);
      await expect(LmdbStore.open(options)).rejects.toThrow(/the list of free pages has page \d+ twice/);
    },
  );

  it.each([
    ["machine leaf key", /key \d+ is out of order|not between the separators/],
    ["machine branch key", /key \d+ is out of order|not between the separators/],
    ["meta leaf key", /key \d+ is out of order/],
    ["machine leaf free space", /overlap or leave a gap|out of bounds|is empty|out of order/],
  ])("is found by verification in a %s", (kind, problem) => {
    rmSync(path, { recursive: true, force: true });
    cpSync(original, path, { recursive: true });
    const { at } = pick(() => 0, liveFields(dataFile(path)).get(kind) ?? []);
    flipBit(dataFile(path), at, kind.endsWith("key") ? 7 : 1);
    const walk = checkPages(path, "all");
    let step = walk.next();
    while (!step.done) step = walk.next();
    expect(step.value.problems.join("\n")).toMatch(problem);
  });
});
