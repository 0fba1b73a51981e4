import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { flotilla } from "../../../src/cli/commands.ts";
import { open, replicate } from "../../../src/index.ts";
import { importLines } from "../../../src/services/object/data/import.ts";
import { startPatient, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories } from "../../actors/fixtures/directories.ts";
import { command } from "../../built/command.ts";
import { published } from "../../built/compiled.ts";
import { isSoak } from "../../built/seed.ts";
import classes, { Account, all } from "../../services/object/fixtures/classes.ts";

const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 10 });
const start = (...args: string[]) => spawn(process.execPath, [command(), "objects", ...args]);
const inFolder = (name: string) => join(temporaryFolder(), name);

async function objects(args: string[], input = "") {
  const child = start(...args);
  child.stdin.on("error", () => {}).end(input);
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  return { code, out, err };
}

async function importFromStdin(directory: string, input: string): Promise<void> {
  const { code, err } = await objects([directory, "--import", "-"], input);
  expect(code, err).toBe(0);
}

/** Runs the command in this process, which costs much less than starting one. */
async function outputOf(args: string[]): Promise<string> {
  using write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  using _progress = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(await flotilla(["objects", ...args])).toBe(0);
  return Buffer.concat(write.mock.calls.map(([chunk]) => Buffer.from(chunk))).toString();
}

const HEADER = '{"type":"flotilla-objects","format":1,"peers":["p1"],"lastEvent":0}';
const END = '{"type":"end"}';
const objectLine = (more: object = {}) =>
  JSON.stringify({ type: "object", class: "Account", id: "a", version: 0, fields: {}, declared: [], ...more });
const timerLine = (more: object = {}) => {
  const timer = { key: "k", method: "add", arguments: [1], at: 1, due: 1, order: 1 };
  return JSON.stringify({ type: "timer", class: "Account", id: "a", ...timer, ...more });
};
const eventLine = (position: number) =>
  JSON.stringify({ type: "event", class: "Account", id: "a", position, eventId: "e", event: 1 });

class Money {
  cents = 5;
}

/** A seeded value of every kind, with shared parts and cycles. */
function randomValue(seed: number): unknown {
  let state = seed;
  const below = (limit: number) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return (state >>> 8) % limit;
  };
  const made: object[] = [];
  const leaves = [undefined, null, -0, Number.NaN, 1.5, 2n ** 70n, "", "\n\t\0\x9b\ud800😀", "long ".repeat(2_000)];
  const make = (depth: number): unknown => {
    if (depth > 3 || below(6) === 0)
      return below(3) === 0 ? made[below(made.length + 1)] : leaves[below(leaves.length)];
    const next = () => make(depth + 1);
    const some = () => Array.from({ length: below(4) }, next);
    const kinds: (() => object)[] = [
      some,
      () => ({ $: "ref", of: next() }),
      () => Object.freeze({ a: next(), b: [next()] }),
      () => new Map(some().map((key) => [key, next()])),
      () => new Set([...some(), ...Array.from({ length: below(2) * 150 }, (_, at) => -1 - at)]),
      () => Object.assign(new Money(), { note: next() }),
      () => Object.assign(Object.create(null), { a: next() }),
      () => Object.assign([], { 3: next() }),
      () => [new Date(below(1e6)), new Uint16Array([below(99)]), Buffer.from("bytes")],
      () => {
        const cycle: Record<string, unknown> = {};
        made.push(cycle);
        return Object.assign(cycle, { inner: next(), cycle });
      },
    ];
    const value = kinds[below(kinds.length)]?.() as object;
    made.push(value);
    return value;
  };
  return make(0);
}

class Box {
  static version = 3;
  static classes = { Money };
  static reads = ["show"] as const;
  one: unknown;
  many = new Map<unknown, unknown>();
  self: unknown;
  gone?: number = 1;

  fill(seed: number): void {
    this.one = randomValue(seed);
    for (const key of ["z", seed, "a"]) this.many.set(key, key === "a" ? this.one : randomValue(seed + 1_000));
    this.self = this;
    delete this.gone;
  }

  /** Also shows the order of entries, which objects are shared, and which are frozen. */
  show(): string {
    const seen = new Map<object, number>([[this, 0]]);
    const describe = (value: unknown): unknown => {
      if (typeof value !== "object" || value === null) return [typeof value, Object.is(value, -0) || String(value)];
      if (seen.has(value)) return seen.get(value);
      seen.set(value, seen.size);
      const parts = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value);
      const kind = [value.constructor?.name, Object.isFrozen(value), value instanceof Date && value.getTime()];
      return [kind, parts.map((pair) => pair.map(describe))];
    };
    return JSON.stringify(describe({ ...this }));
  }
}

test("random values survive an export and an import, and can be read and changed afterwards", async () => {
  const [directory, copy, file] = [inFolder("data"), inFolder("copy"), inFolder("export.jsonl")];
  const seeds = Array.from({ length: isSoak() ? 200 : 50 }, (_, seed) => seed);
  await using app = await open({ Box }, { directory, peers: 1 });
  await Promise.all(seeds.map((seed) => app.Box.get(`${seed}`).fill(seed)));
  await outputOf([directory, "--export", file]);
  // An import stores 64 KiB at a time.
  expect(readFileSync(file).length).toBeGreaterThan(4 * 2 ** 16);
  await outputOf([copy, "--import", file]);
  expect(await outputOf([copy, "--export", "-"])).toBe(readFileSync(file, "utf8"));
  await using other = await open({ Box }, { directory: copy, peers: 1 });
  const show = ({ Box: boxes }: typeof app) => Promise.all(seeds.map((seed) => boxes.get(`${seed}`).show()));
  expect(await show(other)).toEqual(await show(app));
  for (const { Box: boxes } of [app, other])
    await Promise.all(seeds.map((seed) => boxes.get(`${seed}`).fill(seed + 1)));
  expect(await show(other)).toEqual(await show(app));
  expect((await objects([directory, "--export", file])).err).toContain("already exists");
});

test("a running cluster is shown, and its timers, receipts, events and consumers are carried over", async () => {
  const [directory, copy] = [inFolder("data"), inFolder("copy")];
  const key = { idempotencyKey: "k" };
  await using app = await open(classes, { directory, attach: true, runTimers: false });
  await app.Account.get("a\x1b[2J", key).add(5);
  const handled: number[] = [];
  const consumer = await app.consume("mail", ({ position }) => void handled.push(position));
  await until(() => expect(handled).toEqual([1]));
  await consumer.stop();
  await app.Account.get("b").add(7);
  for (const note of ["z", "a", "m"]) await app.Alarm.get("x").set({ at: 1_000, key: note }, note);

  expect(JSON.parse(await outputOf([directory, "--json"]))).toEqual({
    classes: [
      { class: "Account", objects: 2, pendingTimers: 0, failedTimers: 0 },
      { class: "Alarm", objects: 1, pendingTimers: 3, failedTimers: 0 },
    ],
    overdue: [expect.objectContaining({ class: "Alarm", id: "x", count: 3 })],
    failed: [],
    lastEvent: 2,
    consumers: [{ name: "mail", position: 1, lag: 1 }],
  });
  expect(await outputOf([directory, "Account"])).toBe("a\\u001b[2J\nb\n");
  expect(await outputOf([directory, "Account", "b"])).toBe(
    'Account "b", version 0\n{ balance: 7, entries: Map(1) { 0 => { amount: 7 } } }\n',
  );
  expect(await objects([directory, "Account", "c"])).toMatchObject({
    code: 1,
    err: 'flotilla: there is no Account "c"\n',
  });

  const exported = await objects([directory, "--export", "-"]);
  expect(exported.err).toContain("exported: 3 objects, 3 timers, 1 receipt, 2 events, 1 consumer\n");
  await importFromStdin(copy, exported.out);
  await using other = await open(classes, { directory: copy });
  expect(await other.Account.get("a\x1b[2J", key).add(5)).toBe(5);
  await until(async () =>
    expect((await other.Alarm.get("x").history()).map(([note]) => note)).toEqual(["z", "a", "m"]),
  );
  await other.Account.get("b").add(1);
  await other.consume("mail", ({ position }) => void handled.push(position));
  await until(() => expect(handled).toHaveLength(3));
  expect(handled.slice(0, 2)).toEqual([1, 2]);
  expect(handled[2]).toBeGreaterThan(2 ** 36);
});

test("a file from an editor is imported, and shared values and failed timers are shown", async () => {
  const directory = inFolder("data");
  const ref = { $: "ref", of: 1 };
  const shared = [{ $: "instance", class: "Money", of: { owner: { $: "ref", of: 0 } } }];
  const failed = timerLine({ due: null, failures: 10, error: "no\x1b bell" });
  const lines = [`\ufeff${HEADER}`, "", objectLine({ fields: { a: ref, b: ref }, shared }), failed, END];
  await importFromStdin(directory, lines.join("\r\n"));
  expect(await outputOf([directory, "Account", "a"])).toBe(
    'Account "a", version 0\n{ a: <ref 1>, b: <ref 1> }\n<ref 1> = Money { owner: <this> }\n\n' +
      'timer "k": add(1), failed for good, failed attempts: 10\n  last error: no\\u001b bell\n',
  );
  expect(await outputOf([directory])).toContain('Account "a", timer "k": no\\u001b bell\n');
  expect((await objects([directory, "--import", "-"], lines.join("\n"))).err).toContain("is not empty");
  await using app = await open(classes, { directory, peers: 1 });
  expect(await all(app.failedTimers())).toMatchObject([{ key: "k", error: "no\x1b bell" }]);
});

test("the object of replicate becomes one of open", async () => {
  const [directory, copy] = [inFolder("data"), inFolder("copy")];
  {
    await using account = await replicate(Account, { directory, peers: 1 });
    await account.object.add(5);
  }
  expect(await outputOf([directory, ""])).toContain("balance: 5");
  const exported = await outputOf([directory, "--export", "-"]);
  await importFromStdin(copy, exported.replaceAll('"class":"","id":""', '"class":"Account","id":"main"'));
  await using app = await open(classes, { directory: copy, peers: 1 });
  expect(await app.Account.get("main").add(1)).toBe(6);
});

const fileOf = (...lines: string[]) => Buffer.from([HEADER, ...lines].join("\n"));
const withValue = (value: unknown) => fileOf(objectLine({ fields: { value } }), END);

test.each([
  ["line 1: the export is empty", Buffer.alloc(0)],
  ["line 1: expected the header", Buffer.from(objectLine())],
  ["line 1: format: expected 1 to ", Buffer.from(HEADER.replace(":1,", ":99,"))],
  ["line 1: gaps: expected pairs", Buffer.from(HEADER.replace(":0}", ':9,"gaps":[[1,5],[4,8]]}'))],
  ["line 1: gaps: one begins at 1", Buffer.from(HEADER.replace(":0}", ':0,"gaps":[[1,5]]}'))],
  ["line 1: lastEvent: 3 lies in one of the gaps", Buffer.from(HEADER.replace(":0}", ':3,"gaps":[[1,5]]}'))],
  ["line 3: the eventId 'e' is also in an earlier line", fileOf(eventLine(1), eventLine(2), END)],
  ["line 1: invalid UTF-8", Buffer.from(`\ufeff${HEADER}\n${END}`, "utf16le")],
  ["line 1: invalid UTF-8", Buffer.from(`${HEADER}\n${END}`, "utf16le")],
  ["line 1: this is a backup", Buffer.from("flotilla\0\xff", "latin1")],
  ["line 1: invalid UTF-8: the file is truncated, compressed", gzipSync(fileOf(END))],
  ["line 2: invalid UTF-8", Buffer.from(`${HEADER}\n${objectLine({ id: "é" })}`, "latin1")],
  ["line 2: the export is truncated", fileOf(objectLine())],
  ["line 3: invalid JSON", fileOf("", objectLine().slice(0, 30))],
  ["line 3: it follows", fileOf(END, objectLine())],
  ["line 3: the object 'Account/a' is also in an earlier line", fileOf(objectLine(), objectLine(), END)],
  ["line 3: some lines have a class", fileOf(objectLine(), objectLine({ class: "", id: "" }), END)],
  ["line 2: id: expected a string, got 7", fileOf(objectLine({ id: 7 }), END)],
  ["line 2: a line of the type object has no property 'feilds'", fileOf(objectLine({ feilds: {} }), END)],
  ["line 2: the reference 1 is to nothing", withValue({ $: "ref", of: 1 })],
  ["line 2: a value of the kind Date", withValue({ $: "Date", of: "2020" })],
  ["line 2: a value of the kind bytes", withValue({ $: "bytes", class: "Array", of: "" })],
  ["line 2: the timer has an empty class", fileOf(timerLine({ class: "", id: "" }), END)],
  ["line 4: a timer with the same due time", fileOf(objectLine(), timerLine(), timerLine({ key: "l" }), END)],
  ["line 2: position: expected 0 to 0", fileOf('{"type":"consumer","name":"mail","position":1}', END)],
])("an import is refused, and leaves nothing: %s", async (message, bytes) => {
  const directory = inFolder("data");
  async function* source() {
    for (let at = 0; at < bytes.length; at += 7) yield bytes.subarray(at, at + 7);
  }
  const options = { peers: undefined, signal: new AbortController().signal, onLine() {} };
  await expect(importLines(source(), directory, options)).rejects.toThrow(message);
  expect(existsSync(directory)).toBe(false);
});

test.each(["SIGINT", "SIGKILL"] as const)(
  "an import that gets %s leaves no cluster, and can be repeated",
  async (signal) => {
    const [directory, file] = [inFolder("data"), inFolder("export.jsonl")];
    const child = spawn(process.execPath, [published("src/cli/main.ts"), "objects", directory, "--import", "-"]);
    child.stdin.write(fileOf(objectLine(), ""));
    await until(() => expect(readdirSync(directory)).toContain("p1"));
    child.kill(signal);
    expect(await once(child, "close")).toEqual(signal === "SIGINT" ? [130, null] : [null, signal]);
    if (signal === "SIGINT") expect(existsSync(directory)).toBe(false);
    else await expect(open(classes, { directory, peers: 1 })).rejects.toThrow("restore");
    writeFileSync(file, fileOf(objectLine(), END));
    await outputOf([directory, "--import", file]);
    expect(await outputOf([directory, "Account", "--json"])).toBe('["a"]\n');
  },
);

test("a cluster of another kind and wrong usage are refused", async () => {
  const directory = inFolder("data");
  const supervisor = await startPatient({ directory, peers: 1 });
  await supervisor.propose({ op: "put", key: "k", value: "v" });
  await supervisor.stop();
  expect(await objects([directory])).toMatchObject({ code: 1, err: expect.stringContaining("holds no objects") });
  for (const args of [[], [directory, "Account/a"], [directory, "Account", "--export", "-"]]) {
    expect((await objects(args)).code).toBe(2);
  }
});

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

test("the unchanged app opens the import of a cluster whose members have changed", async () => {
  const [directory, copy] = [inFolder("data"), inFolder("copy")];
  await using app = await open({ Counter }, { directory });
  await app.Counter.get("one").add();
  await app.supervisor.replacePeer("p2");
  const exported = await outputOf([directory, "--export", "-"]);
  await importFromStdin(copy, exported);
  expect(await outputOf([copy, "--export", "-"])).toBe(exported);
  await using other = await open({ Counter }, { directory: copy });
  expect(await other.Counter.get("one").add()).toBe(2);
});

test("directories that have moved are read with --directory, and the errors say so", async () => {
  const directories = emptyDirectories();
  const app = await open({ Counter }, { directories });
  await app.Counter.get("one").add();
  await app.stop();
  for (const path of directories) renameSync(path, `${path}2`);
  const [a, b, c] = directories.map((path) => `${path}2`) as typeof directories;
  const advice = expect.stringContaining("--directory");
  expect(await objects([a])).toMatchObject({ code: 1, err: advice });
  expect(await objects([a, b, c])).toMatchObject({ code: 2, err: advice });
  const all = [a, "--directory", b, "--directory", c];
  expect(await outputOf([...all, "Counter"])).toBe("one\n");
  expect(await outputOf([...all, "--export", "-"])).toContain('"count":1');
  expect(await objects([...all, "--import", "-"])).toMatchObject({ code: 2, err: advice });
});

test("lists the indexes, and queries them", async () => {
  class Order {
    static indexes = { byStatus: ["status", "at"] };
    set(fields: object) {
      Object.assign(this, fields);
    }
  }
  const directory = inFolder("data");
  await using app = await open({ Order }, { directory, peers: 1 });
  for (const day of [1, 2, 3]) await app.Order.get(`o${day}`).set({ status: "paid", at: new Date(`2026-01-0${day}`) });
  expect(await outputOf([directory])).toContain("Order byStatus (status, at)");
  const query = [directory, "Order", "--index", "byStatus", "--where", "paid", "--from", "2026-01-02"];
  expect(await outputOf([...query, "--count"])).toBe("2\n");
  expect(await outputOf([...query, "--reverse", "--select", "status"])).toBe(
    'o3\t{"status":"paid"}\no2\t{"status":"paid"}\n',
  );
  expect((await objects([...query, "--select", "at.day"])).err).toContain(
    "no object of this page has the field at.day",
  );
  expect(await objects([directory, "Order", "--count"])).toMatchObject({ code: 2 });
});
