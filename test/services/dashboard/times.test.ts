import { expect, onTestFinished, test, vi } from "vitest";
import { valueCell } from "../../../src/cli/objects/csv-cells.ts";
import { allItems, type QueryValues, showQuery } from "../../../src/cli/objects/query.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { performance } from "../../../src/timers.ts";
import { all } from "../object/history/entries.ts";
import { MemoryCluster } from "../object/memory-cluster.ts";
import { storedIn } from "../object/transfer.ts";
import { Invoice, Plain } from "./fixtures/invoices.ts";
import { senderOf, type Visited, visit } from "./visitor.ts";

type Row = Record<string, unknown>;
const HOUR = 3_600_000;
const DECEMBER = Date.UTC(2026, 11);

const inZone = (time: number, hours: number) =>
  `${new Date(time + hours * HOUR).toISOString().slice(0, 19)}${hours < 0 ? "-" : "+"}0${Math.abs(hours)}:00`;

const FORMS = {
  Dates: (time: number) => new Date(time),
  milliseconds: (time: number) => time,
  "texts in UTC": (time: number) => new Date(time).toISOString(),
  "texts with one offset": (time: number) => inZone(time, 9),
  "texts with several offsets": (time: number) => inZone(time, [9, -8, 0][(time / HOUR) % 3] as number),
};

const PERIODS = [
  ["2026-12", DECEMBER, Date.UTC(2027, 0)],
  ["2026-11-30", DECEMBER - 24 * HOUR, DECEMBER],
  ["2026-12-01t06:00+0100", DECEMBER + 5 * HOUR, DECEMBER + 5 * HOUR + 60_000],
] as const;

class Money {
  readonly #cents: number;
  constructor(cents: number) {
    this.#cents = cents;
  }
  get cents(): number {
    return this.#cents;
  }
  toString(): string {
    return `€${this.#cents / 100}`;
  }
}

class Priced extends Invoice {
  static classes = {
    Money: { class: Money, encode: ({ cents }: Money) => `${cents}`, decode: (text: string) => new Money(+text) },
    URL: { class: URL, encode: ({ href }: URL) => ({ href }), decode: ({ href }: { href: string }) => new URL(href) },
  };
}

/** The same rows with and without indexes. The pages' clock stands still. */
async function openWith(
  rows: readonly Row[],
  names: readonly ("Invoice" | "Plain")[] = ["Invoice", "Plain"],
  Indexed = Priced,
) {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Invoice: Indexed, Plain });
  onTestFinished(() => app.stop());
  for (const name of names) await Promise.all(rows.map((row, at) => app[name].get(`i${at}`).set(row)));
  for (const index of ["byDue", "byStatus", "byTag"] as const) await app.Invoice.waitForIndex(index);
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(() => clock.mockRestore());
  const send = senderOf(dashboard(app));
  const go = (query: Record<string, string>) =>
    visit(send, `/objects?${new URLSearchParams({ class: "Invoice", ...query })}`);
  const inMemory = storedIn(cluster);
  let inFlight = 0;
  // A store on disk answers one request at a time.
  const stored: typeof inMemory = {
    ...inMemory,
    ask<Answer>(query: Parameters<typeof inMemory.ask>[0]) {
      expect(++inFlight).toBe(1);
      return inMemory.ask<Answer>(query).finally(() => inFlight--);
    },
  };
  const count = async (values: QueryValues) =>
    Number(await all(showQuery(stored, "Invoice", { index: "byDue", count: true, ...values })));
  return { go, count, stored };
}

const sorted = (ids: readonly string[] | null) => (ids ?? []).map(Number).sort((one, other) => one - other);
const idsOn = ({ html }: Visited) => sorted(html.match(/(?<=;id=i)\d+/g));
const idsInCsv = async (page: Visited) => sorted((await page.click("Download CSV")).html.match(/(?<=^i)\d+/gm));

function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state % below;
  };
}

test.each(Object.entries(FORMS))("a list, its count, its total and its CSV agree for %s", async (form, toValue) => {
  const random = randomOf(form.length);
  const times = Array.from({ length: 20 }, (_, at) => DECEMBER + (at === 0 ? 5 : random(72) - 36) * HOUR);
  const cents = times.map(() => random(5_000) - 2_500);
  const rows = times.map((time, at) => ({ due: toValue(time), euros: (cents[at] as number) / 100 }));
  const { go, count } = await openWith([...rows, { euros: 1 }]);
  const expectList = async (page: Visited, from: number, to: number) => {
    const ids = times.flatMap((time, at) => (time >= from && time < to ? [at] : []));
    const total = (ids.reduce((sum, at) => sum + (cents[at] as number), 0) / 100).toLocaleString("en-US");
    expect(page.text).toMatch(new RegExp(`Found ${ids.length} objects?. Total of euros: ${total}Download`));
    expect([idsOn(page), await idsInCsv(page)]).toEqual([ids, ids]);
    return ids;
  };
  for (const [text, from, to] of PERIODS) {
    const tests = { is: [from, to], min: [from, 1e15], above: [to, 1e15], max: [0, to], below: [0, from] } as const;
    for (const [test0, [first, end]] of Object.entries(tests))
      for (const name of ["Invoice", "Plain"])
        await expectList(await go({ class: name, field0: "due", test0, value0: text, sum: "euros" }), first, end);
    const searches = [
      [{ key0: text }, { where: [text] }, from, to],
      [{ from: text }, { from: text }, from, 1e15],
      [{ to: text }, { to: text }, 0, from],
    ] as [Record<string, string>, QueryValues, number, number][];
    for (const [params, values, first, end] of searches) {
      const page = await go({ index: "byDue", ...params });
      if (form === "texts with several offsets") {
        expect(page.text).toContain("do not sort as their times do");
        await expect(count(values)).rejects.toThrow("do not sort as their times do");
        continue;
      }
      const totalled = await (await page.click("Count, total or download")).submit("Filter", { sum: "euros" });
      const ids = await expectList(totalled, first, end);
      expect([idsOn(page), await count(values)]).toEqual([ids, ids.length]);
    }
  }
});

test("the store's counts give the totals of a scan, also near times that are texts", async () => {
  const random = randomOf(1);
  const rows = Array.from({ length: 1_500 }, (_, at) => ({
    status: "paid",
    due: new Date(DECEMBER + (at - 100) * 60_000).toISOString(),
    euros: [19.99, 4.9, -24.89, 1e15, -1e15, "0.01", "n/a"][random(7)],
  }));
  // The store counts only fields that the class declares.
  class Declared extends Priced {
    status = "";
    due = "";
    euros = 0;
  }
  const { go } = await openWith(rows, undefined, Declared);
  const resultOf = async (query: Record<string, string>) =>
    /[\d,]+ objects have no number.*Download CSV/s.exec((await go(query)).text)?.[0];
  for (const [field0, value0, found] of [
    ["status", "paid", "1,500"],
    ["due", "2026-12", "1,400"],
  ] as const) {
    const query = { field0, value0, sum: "euros" };
    const indexed = await resultOf(query);
    expect(indexed).toContain(`Found ${found} objects`);
    expect(indexed).toBe(await resultOf({ ...query, class: "Plain" }));
  }
});

test("the link below an index keeps its objects: with null, without a missing field, and by element", async () => {
  const rows = [{ due: null, tags: ["a", "m"] }, { due: 5, tags: ["A"] }, { tags: [] }, { status: "x", tags: ["z"] }];
  const { go } = await openWith(rows);
  const cases: [Record<string, string>, number[]][] = [
    [{ index: "byDue" }, [0, 1]],
    [{ index: "byDue", to: "6" }, [1]],
    [{ index: "byDue", from: "null", to: "5" }, [0]],
    [{ index: "byStatus", key0: "x", key1: "null" }, [3]],
    [{ index: "byTag", key0: "a" }, [0]],
    [{ index: "byTag", from: "b" }, [0, 3]],
  ];
  for (const [query, ids] of cases) {
    const list = await go(query);
    const counted = await list.click("Count, total or download");
    expect([idsOn(list), idsOn(counted), await idsInCsv(counted)]).toEqual([ids, ids, ids]);
  }
});

test("a time as the lower bound finds only times, and before a later field it must be one key", async () => {
  const days = [0, 1].map((hours) => new Date(DECEMBER + hours * HOUR));
  const { count } = await openWith(
    [...days, ""].map((due) => ({ due, status: due, branch: "b" })),
    ["Invoice"],
  );
  expect(await count({ from: "2026" })).toBe(2);
  expect(await count({ index: "byStatus", where: ["2026-12-01 01:00", "b"] })).toBe(1);
  await expect(count({ index: "byStatus", where: ["2026-12-01", "b"] })).rejects.toThrow("one exact time");
});

test.each([
  [new Date(DECEMBER).toISOString(), "2026-02-30", /due holds times, but|due: expected a time/],
  [DECEMBER, "2026", /2026 is compared as one/],
  [DECEMBER / 1_000, "2026-12", /milliseconds since 1970/],
  ["24.12.2026", "2026-12", /no times in ISO 8601/],
])("a page says why it cannot compare %j with %j", async (due, text, reason) => {
  const { go } = await openWith([{ due }]);
  expect((await go({ field0: "due", test0: "min", value0: text })).text).toMatch(reason);
  expect((await go({ index: "byDue", from: text })).text).toMatch(reason);
});

test("the CSV has what `encode` returns, as that of the command line has", async () => {
  const row = { due: 1, price: new Money(-1_200), links: [new URL("a:1"), new Money(5)] };
  const { go, stored } = await openWith([row], ["Invoice"]);
  const [item] = await all(allItems(stored, "Invoice", { index: "byDue" }));
  const cells = Object.values(item?.fields ?? {}).map((json) => valueCell(json, item?.shared));
  expect(cells[1]).toBe("-1200");
  expect((await (await go({})).click("Download CSV")).html).toBe(`id,due,price,links\ni0,${cells.join()}\n`);
});
