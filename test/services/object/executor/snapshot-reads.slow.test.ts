import { describe, expect, test, vi } from "vitest";
import { find, objectOf } from "../../../../src/index.ts";
import type { Query } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A read-only process beside a writer that commits between any two of its requests.

const IDS = Array.from({ length: 12 }, (_, at) => `${at}`);
/** The writer pauses after this many commits. A reader that needs them all has starved. */
const MAX_COMMITS = 150;

class Account {
  static indexes = { byBalance: ["balance"], byName: ["name"] } as const;
  static reads = ["get"] as const;
  name = "";
  balance = 0;
  notes = new Map<number, string>();

  open(name: string, notes: number): void {
    this.name = name;
    for (let at = 0; at < notes; at++) this.notes.set(at, "x".repeat(1_000));
  }

  add(amount: number): void {
    this.balance += amount;
    if (this.notes.size > 0) this.notes.set(0, `${this.balance}`);
  }

  get(): number {
    return this.balance;
  }
}

/** The balances add up to 0. */
class Bank {
  static reads = ["byQueries", "byPages", "byObjects"] as const;
  rounds = 0;

  shuffle(): void {
    const round = ++this.rounds;
    for (const [at, id] of IDS.entries()) objectOf(Account, id).add((at + round) % IDS.length === 0 ? 11 : -1);
    objectOf(Account, `round ${round}`).open("", 0);
    objectOf(Account, `round ${round}`).add(round);
    objectOf(Account, "0").add(-round);
  }

  byQueries(): [rounds: number, sum: number] {
    const pages = [...IDS, ""].map((name) =>
      find(Account, "byName", { where: [name], limit: 1_000, select: ["balance"] }),
    );
    return [this.rounds, pages.flatMap(({ items }) => items).reduce((sum, { fields }) => sum + fields.balance, 0)];
  }

  /** The query for each page depends on the previous answer. */
  byPages(): [rounds: number, sum: number] {
    const pageAfter = (after: string) =>
      find(Account, "byBalance", { limit: 4, reverse: true, select: ["balance"], after });
    let sum = 0;
    for (let after: string | undefined = ""; after !== undefined;) {
      const page = pageAfter(after);
      for (const { fields } of page.items) sum += fields.balance;
      after = page.next;
    }
    return [this.rounds, sum];
  }

  /** Which objects it needs depends on the version. */
  byObjects(): [rounds: number, sum: number] {
    const ids = [...IDS, ...Array.from({ length: this.rounds }, (_, at) => `round ${at + 1}`)];
    return [this.rounds, ids.reduce((sum, id) => sum + objectOf(Account, id).get(), 0)];
  }

  /** It is not listed in `reads`. */
  undeclared(): [rounds: number, sum: number] {
    return this.byQueries();
  }
}

async function start(options = {}) {
  const cluster = new MemoryCluster();
  const writer = await cluster.openMany({ Account, Bank }, { isAlone: true });
  // The first takes several pages.
  await Promise.all(IDS.map((id) => writer.Account.get(id).open(id, id === "0" ? 300 : 0)));
  const shuffle = () => writer.Bank.get("main").shuffle();
  await shuffle();
  const reader = await cluster.openMany({ Account, Bank }, { readOnly: true, ...options });
  const run = { commits: 1 };
  const overtake = async () => {
    await shuffle();
    if (++run.commits < MAX_COMMITS) cluster.beforeAnswer = overtake;
  };
  cluster.beforeAnswer = overtake;
  const stop = async () => void (await Promise.all([reader.stop(), writer.stop()]));
  return Object.assign(run, { cluster, reader, [Symbol.asyncDispose]: stop });
}

describe.each([{ answersAtOnce: true }, { answersAtOnce: false }, { cacheBytes: 0 }])("with %o", (options) => {
  test.each([
    ["byQueries", "linearizable"],
    ["byQueries", "local"],
    ["byPages", "linearizable"],
    ["byObjects", "linearizable"],
    ["undeclared", "linearizable"],
  ] as const)("%s (%s) ends, and sees one recent version", async (method, consistency) => {
    await using run = await start(options);
    const bank = run.reader.Bank.get("main", { timeoutMs: 60_000 });
    const local = run.reader.Bank.get("main", { consistency: "local", timeoutMs: 60_000 });
    for (let call = 0; call < 2; call++) {
      const before = run.commits;
      const [rounds, sum] = await (consistency === "local" ? local.byQueries() : bank[method]());
      expect(sum).toBe(0);
      if (consistency === "linearizable") expect(rounds).toBeGreaterThanOrEqual(before);
    }
    expect(run.commits).toBeLessThan(MAX_COMMITS);
  });
});

test("a call that is made while a snapshot is held does not run on it", async () => {
  await using run = await start();
  const bank = run.reader.Bank.get("main", { timeoutMs: 60_000 });
  const read = run.cluster.store.read.bind(run.cluster.store);
  let later: { before: number; result: Promise<[number, number]> } | undefined;
  vi.spyOn(run.cluster.store, "read").mockImplementation((query, options) => {
    const { ask, at } = query as Query & { at?: string };
    if (ask === "search" && at !== undefined) later ??= { before: run.commits, result: bank.byQueries() };
    return read(query, options);
  });
  const [first] = await bank.byQueries();
  expect(first).toBeLessThan(later?.before as number);
  expect((await later?.result)?.[0]).toBeGreaterThanOrEqual(later?.before as number);
});

test("a store without snapshots gives a right answer once the writer pauses", async () => {
  await using run = await start();
  const read = run.cluster.store.read.bind(run.cluster.store);
  vi.spyOn(run.cluster.store, "read").mockImplementation((query, options) => {
    const { at: _at, holdFor: _holdFor, ...known } = query as Record<string, unknown>;
    return read(known, options);
  });
  expect(await run.reader.Bank.get("main", { timeoutMs: 60_000 }).byQueries()).toEqual([MAX_COMMITS, 0]);
});
