import { expect, test, vi } from "vitest";
import { objects } from "../../../src/cli/objects/command.ts";
import { valueCell } from "../../../src/cli/objects/csv-cells.ts";
import { showQuery } from "../../../src/cli/objects/query.ts";
import { showObject, showOverview } from "../../../src/cli/objects/show.ts";
import { NO_CLASSES } from "../../../src/encoding/values/classes.ts";
import { serialize } from "../../../src/encoding/values/copy.ts";
import { enqueue, PermanentError, schedule } from "../../../src/index.ts";
import { nameOf, queueObject } from "../../../src/services/object/common/object-names.ts";
import type { Backlog } from "../../../src/services/object/store/protocol.ts";
import { all } from "../../services/object/history/entries.ts";
import { MemoryCluster } from "../../services/object/memory-cluster.ts";
import { storedIn } from "../../services/object/transfer.ts";

const EPOCH = "1970-01-01T00:00:00.000Z";
const textOf = async (view: AsyncIterable<string>) => (await all(view)).join("");

class Visit {
  static indexes = { byTime: ["at"] } as const;
  at = new Date(0);
  times = new Set([this.at, new Date(0)]);

  book(errors: string[]): void {
    for (const error of errors) enqueue("sms", error);
    schedule(this, "remind", { in: 0, retry: { attempts: 1 } });
  }
  remind(): void {
    throw Object.assign(new Error("a bad\x1b deploy"), { code: "BAD" });
  }
}

test("the views group failures by error, and show stacks, pauses and dates for a person", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Visit });
  await app.work("sms", (error: string) => {
    throw new PermanentError(error);
  });
  await app.Visit.get("1").book([..."abcdef", ...Array(3).fill("503\x9b\r\nlast event: 9")]);
  await app.Visit.get("2").book([]);
  await app.pauseQueue("mail");
  await app.Visit.waitForIndex("byTime");
  await expect.poll(() => all(app.failedTasks())).toHaveLength(9);
  await expect.poll(() => all(app.failedTimers())).toHaveLength(2);
  const stored = storedIn(cluster);

  const overview = await textOf(showOverview(stored, false));
  expect(overview).toMatch(
    /sms, by error:\n {2}3 tasks, the latest at \S+Z:\n {4}Visit "1", task "\S+": PermanentError: 503\\u009b\n {6}last event: 9\n {6}at /,
  );
  expect(overview).toContain("  2 more with other errors");
  expect(overview).toMatch(/2 timers, the latest at \S+Z:\n.*: Error: a bad\\u001b deploy \(BAD\)\n +at Visit.remind/);
  expect(overview).toMatch(/mail \(paused\) +0 +0\n/);
  const object = await textOf(showObject(stored, nameOf("Visit", "1"), false));
  expect(object).toMatch(/last failed \S+Z\n {2}last error: Error: a bad\\u001b deploy\n +at Visit.remind/);
  expect(overview + object).not.toMatch(/\\u000a|[^\n\P{Cc}]/u);

  const page = (json: boolean) => textOf(showQuery(stored, "Visit", { index: "byTime", json }));
  expect(await page(false)).toContain(`1\t{"at":"${EPOCH}","times":{"$":"Set","of":["${EPOCH}","${EPOCH}"]}}\n`);
  expect(await page(true)).toContain('{"$":"Date","of":0}');
});

test("the overview lists a queue for each of 150,000 tenants", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Visit });
  await app.enqueue("tenant", 1);
  const stored = storedIn(cluster);
  const ask = stored.ask.bind(stored);
  const backlog = await ask<Backlog>({ ask: "backlog" });
  const queues = backlog.queues.flatMap((queue) =>
    Array.from({ length: 150_000 }, (_, at) => ({ ...queue, object: queueObject(`tenant${at}`) })),
  );
  vi.spyOn(stored, "ask").mockImplementation(async (query) =>
    query.ask === "backlog" ? { ...backlog, queues } : ask(query),
  );

  const lines = (await textOf(showOverview(stored, false))).split("\n");
  expect(lines.filter((line) => line.startsWith("tenant"))).toHaveLength(150_000);
  expect(lines).toContain("queue         pending tasks  failed tasks");
  expect(lines).toContain("tenant0                   1             0");
});

function cellOf(value: unknown): string {
  const [json, ...shared] = JSON.parse(serialize(value, "", NO_CLASSES));
  return valueCell(json, shared);
}

test("a cell repeats shared values, and marks cycles", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  expect(cellOf([cycle, cycle])).toBe('"[[""<cycle>""],[""<cycle>""]]"');
});

test.each<[unknown, string]>([
  ...["=1", "+49", "-5", "@a", "  =1", "＝1"].map((text): [string, string] => [text, `'${text}`]),
  ["\ta", `"'\ta"`],
  ["a;=1", '"a;=1"'],
  ['a "b",\r\n', '"a ""b"",\r\n"'],
  ["", '""'],
  [null, ""],
  [undefined, ""],
  [false, "false"],
  [-1.5, "-1.5"],
  [-(2n ** 64n), "-18446744073709551616"],
  [Number.NaN, "NaN"],
  [new Date(0), EPOCH],
  [Buffer.from([251]), "+w=="],
  [Buffer.alloc(0), '""'],
  ["+w==", "'+w=="],
  [{ $: "Date", of: [1n, new Date(0)] }, `"{""$"":""Date"",""of"":[""1"",""${EPOCH}""]}"`],
  [new Map([["a", new Set([1])]]), '"{""a"":[1]}"'],
  [new Map([[1, 2]]), '"[[1,2]]"'],
])("in CSV, %o is %j", (value, cell) => {
  expect(cellOf(value)).toBe(cell);
});

test.each([
  ...[Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array],
])("in CSV, a %o is plain base64, whatever its first digit", (Kind) => {
  for (let first = 0; first < 256; first += 4) {
    const { buffer } = Uint8Array.of(first, 1, 2, 3, 4, 5, 6, 7);
    const base64 = Buffer.from(buffer).toString("base64");
    const value = Reflect.construct(Kind, [buffer]);
    expect(cellOf(value)).toBe(base64);
    const nested = cellOf({ value, keys: new Map([[value, new Set([value])]]) });
    expect(JSON.parse(nested.slice(1, -1).replaceAll('""', '"'))).toEqual({
      value: base64,
      keys: [[base64, [base64]]],
    });
  }
});

test("bytes that are shared, or that a class encodes itself as, are plain base64 too", () => {
  const bytes = { $: "bytes", class: "Buffer", of: "+w==" };
  expect(valueCell({ $: "ref", of: 1 }, [bytes])).toBe("+w==");
  expect(valueCell({ $: "instance", class: "Id (encoded)", of: { encoded: JSON.stringify([bytes]) } })).toBe("+w==");
});

test("a negative decimal stays a number, and a value that would take exponential time is refused", () => {
  expect(valueCell({ $: "instance", class: "Decimal (encoded)", of: { encoded: '["-1.5"]' } })).toBe("-1.5");
  expect(() => cellOf(Array.from({ length: 60 }).reduce((inner) => [inner, inner], []))).toThrow(RangeError);
});

test.each([
  ["--csv", "--csv needs a class"],
  ["A a --csv", "takes no id"],
  ["A --csv --json", "'--csv' cannot be used with option '--json'"],
  ["A --csv --where 1", "--where needs --index"],
  ["A --select a", "--select needs --index or --csv"],
])("%s is wrong usage", async (args, message) => {
  await expect(objects(["data", ...args.split(" ")])).rejects.toThrow(message);
});

test("an object says that it is not migrated once a later version has stored another", async () => {
  class Old {
    count = 0;
    add(): void {
      this.count++;
    }
  }
  class New extends Old {
    static version = 1;
    migrate(): void {}
  }
  const cluster = new MemoryCluster();
  for (const [id, Counter] of Object.entries({ a: Old, b: New })) {
    await using app = await cluster.openMany({ Counter });
    await app.Counter.get(id).add();
  }
  const show = (id: string) => textOf(showObject(storedIn(cluster), nameOf("Counter", id), false));
  expect(await show("a")).toContain('"a", version 0, not yet migrated to version 1\n');
  expect(await show("b")).toContain('"b", version 1\n');
});
