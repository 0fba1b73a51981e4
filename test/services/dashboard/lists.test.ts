import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { valueCell } from "../../../src/cli/objects/csv-cells.ts";
import { NO_CLASSES } from "../../../src/encoding/values/classes.ts";
import { serialize } from "../../../src/encoding/values/copy.ts";
import { cellOf } from "../../../src/services/dashboard/data/lists/csv.ts";
import { type Dashboard, dashboard } from "../../../src/services/dashboard/index.ts";
import { performance } from "../../../src/timers.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { withoutPasses } from "../object/fixtures/without-passes.ts";
import { Invoice, invoice, Plain } from "./fixtures/invoices.ts";
import { inExpress, inFastify, inNode } from "./servers.ts";
import { senderOf, type Visited, visit } from "./visitor.ts";

type Row = Record<string, unknown>;
const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const idOf = (at: number) => `i${String(at).padStart(5, "0")}`;

/** The store counts only fields that the class declares. */
class Declared extends Invoice {
  status = "";
  branch = "";
  cents: number | undefined = 0;
}

/** An app in which the class has these objects. The pages' clock stands still, but for `stepMs` for each 1,000 objects read. */
async function openWith(name: "Invoice" | "Plain" | "Declared", rows: readonly Row[], stepMs = 0) {
  const logged: Row[] = [];
  const log = (message: string, fields?: object) =>
    void (message.startsWith("dashboard") && logged.push({ message, ...fields }));
  const app = await openInMemory(
    { Invoice, Plain, Declared },
    { logger: { debug: log, info: log, warn: log, error: log } },
  );
  onTestFinished(() => app.stop());
  await Promise.all(rows.map((row, at) => app[name].get(idOf(at)).set(row)));
  let now = performance.now();
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  onTestFinished(() => clock.mockRestore());
  const objects = app[name] as typeof app.Invoice;
  if (stepMs > 0) {
    const [fields, find] = [objects.loaded.bind(objects), objects.findStep.bind(objects)];
    vi.spyOn(objects, "loaded").mockImplementation((id, options) => {
      now += stepMs / 1_000;
      return fields(id, options);
    });
    vi.spyOn(objects, "findStep").mockImplementation((index, options) => {
      now += stepMs;
      return find(index, options);
    });
  }
  const ops = dashboard(app, { basePath: "/ops" });
  const send = senderOf(ops, { name: "ada" });
  const filter = async (values: Record<string, string>) =>
    (await visit(send, `/ops/objects?class=${name}`)).submit("Filter", values);
  return { app, objects, ops, send, filter, logged };
}

const where = (field0: string, test0: string, value0 = "") => ({ field0, test0, value0 });
const idsOn = ({ html }: Visited) => Array.from(html.matchAll(/;id=i(\d+)/g), ([, id]) => Number(id));
const csvOf = async (page: Visited) => (await page.click("Download CSV")).html;

describe.each(["Invoice", "Plain"] as const)("the list of %s", (name) => {
  test("totals the unpaid invoices and the revenue by branch, with objects that an index omits", async () => {
    const { filter, objects } = await openWith(name, range(6).map(invoice));
    const unpaid = { ...where(" status ", "not", "paid "), sum: "cents" };
    expect((await filter(unpaid)).text).toContain("Found 4 objects. Total of cents: 12");
    await objects.get(idOf(6)).set({ cents: 1_000.1, note: "=1" });
    const page = await filter(unpaid);
    expect(page.text).toMatch(/1 object has no status.*Found 5 objects. Total of cents: 1,012.1/s);
    const lines = (await csvOf(page)).split("\n");
    expect([lines.length, lines[0], lines[5]]).toEqual([
      7,
      "id,status,branch,cents,due,tags,note",
      "i00006,,,1000.1,,,'=1",
    ]);
    expect((await filter(where("status", "is", "paid"))).text).toMatch(/1 object has no status.*Found 2 objects/s);
    expect((await filter({ sum: "cents", by: "branch" })).text).toMatch(/no value 1 1,000.1\s+north 3 6\s+south 3 9/);
    expect((await filter(where("tags", "has", "A"))).text).toContain("Found 6 objects");
    expect((await (await filter(unpaid)).submit("Filter", { field1: "branch", value1: "south" })).text).toContain(
      "Found 2 objects. Total of cents: 6",
    );
  });

  test("compares a text with each value in that value's type", async () => {
    const day = new Date("2026-12-24T10:15:30Z");
    const values = ["030", "30", 30, 30n, true, false, null, "", day, day.getTime(), day.toISOString(), -1.5, 0];
    const { filter } = await openWith(name, [...values.map((status) => ({ status })), { other: 1 }]);
    const cases: [string, string, number[]][] = [
      ["is", " 30 ", [1, 2, 3]],
      ["is", '"030"', [0]],
      ["is", "TRUE", [4]],
      ["is", "no", [5]],
      ["is", "-1.5", [11]],
      ["is", "-0", [12]],
      ["is", "2026-12-24", [8, 9, 10]],
      ["is", "2026-12", [8, 9, 10]],
      ["is", "2026-12-24 10:15", [8, 9, 10]],
      ["is", "2026-12-25", []],
      ["empty", "", [6, 7, 13]],
      ["filled", "", [0, 1, 2, 3, 4, 5, 8, 9, 10, 11, 12]],
      ["not", "30", [0, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]],
      ["min", "30", [1, 2, 3, 9]],
      ["above", "30", [9]],
      ["below", "-1.5", [7]],
      ["max", "-1.5", [7, 11]],
      ["has", "3", [0, 1, 10]],
    ];
    for (const [test, text, ids] of cases) {
      const found = idsOn(await filter(where("status", test, text))).sort((one, other) => one - other);
      expect([test, text, found]).toEqual([test, text, ids]);
    }
  });

  test("names a mistake, and what a result leaves out", async () => {
    const { objects, filter, send } = await openWith(name, [...range(3).map(invoice), { ...invoice(3), price: "n/a" }]);
    const refusals: [Record<string, string>, string][] = [
      [where("staus", "not", "paid"), '"staus". Did you mean "status"?'],
      [{ sum: "Cents" }, 'Did you mean "cents"?'],
      [where("cents", "min", "1,200"), "cents holds numbers"],
      [where("due", "below", "24.12.2026"), "due holds dates"],
      [where("tags", "is", "a"), 'choose "contains"'],
      [where("status", "is"), "needs a value"],
      [{ value0: "<i>" }, "needs a field"],
    ];
    for (const [values, message] of refusals) {
      const page = await filter(values);
      expect(page).toMatchObject({ status: 400, text: expect.stringContaining(message) });
      expect(page.html).not.toMatch(/<i>|Download CSV/);
    }
    expect((await filter(where("status", "not", "Paid"))).text).toContain('also has the value "paid"');
    expect((await filter({ sum: "price" })).text).toMatch(/3 objects have no price.*1 object has no number in price/s);
    expect((await send(`/ops/objects.csv?class=${name}&field0=staus&value0=paid`)).status).toBe(400);
    const cut = `/ops/objects?class=${name}&release=${objects.release()}&counted=cut`;
    expect((await send(cut)).status).toBe(400);
  });

  test("stops when its time is up, and continues to the exact totals", async () => {
    const rows = range(2_400).map((at) => ({ ...invoice(at), customer: (at * 7_919).toString(36).repeat(3) }));
    const { filter, send } = await openWith(name, rows, 1_000);
    for (const by of ["branch", "customer"]) {
      let page = await filter({ ...where("status", "not", "paid"), sum: "cents", by });
      expect(page.text).toMatch(/not complete.*Total of cents so far/s);
      for (page = await page.click("Continue counting"); page.text.includes("continues by itself");) {
        const next = (await send(page.path)).headers.get("Refresh") ?? "";
        expect(next.length).toBeLessThan(3_000);
        page = await visit(send, next.replace("0; url=", ""));
      }
      expect(page.text).toContain("Found 1,600 objects. Total of cents: 1,920,000");
      expect(idsOn(page)).toHaveLength(50);
    }
  });

  test("has each match on one of its pages", async () => {
    const { filter } = await openWith(name, range(180).map(invoice));
    let page = await filter(where("status", "not", "paid"));
    const ids = idsOn(page);
    while (page.text.includes("Next objects")) {
      page = await page.click("Next objects");
      ids.push(...idsOn(page));
    }
    expect(ids.sort((one, other) => one - other)).toEqual(range(180).filter((at) => at % 3 > 0));
  });
});

test("an index spares the reading of objects, and its search leads to the filter", async () => {
  const rows = range(3_300).map((at) => ({ ...invoice(at), cents: at === 3_297 ? undefined : 0.1 }));
  const { filter, objects, send } = await openWith("Declared", rows);
  const [fields, find] = [vi.spyOn(objects, "loaded"), vi.spyOn(objects, "findStep")];
  const paid = { ...where("status", "is", "paid"), sum: "cents" };
  expect((await filter(paid)).text).toMatch(
    /1 object has no cents.*Found 1,100 objects. Total of cents: 109.9Download/s,
  );
  expect((await filter({ ...paid, by: "branch" })).text).toMatch(/north 550 55\s+south 550 54.9\s/);
  expect(fields.mock.calls.length).toBeLessThan(500);
  expect(find.mock.calls.filter(([, options]) => options?.after !== undefined)).toEqual([]);
  const found = await visit(send, "/ops/objects?class=Declared&index=byStatus&key0=paid&key1=north");
  expect((await found.click("Count, total or download")).text).toContain("Found 550 objects");
});

test("a rare value of an index's second field does not hold up the page", async () => {
  const rows = range(2_100).map((at) => ({ status: "paid", branch: at === 2_099 ? "west" : "north" }));
  const { send } = await openWith("Invoice", rows, 1_000);
  const rare = "field0=status&test0=is&value0=paid&field1=branch&test1=is&value1=west";
  const { text } = await visit(send, `/ops/objects?class=Invoice&${rare}`);
  expect(text).toContain("not complete");
});

test("a list stores a compatible migration, so that a random value stays", async () => {
  class Next extends Invoice {
    static version = 1;
    static compatibleSince = 0;
    token = crypto.randomUUID();
    migrate(): void {}
  }
  onTestFinished(withoutPasses());
  const { app: old } = await openWith("Invoice", [invoice(0)]);
  await using app = await openInMemory({ Invoice: Next }, { from: old });
  const { html } = await visit(senderOf(dashboard(app)), "/objects.csv?class=Invoice");
  expect(html).toContain(`,${(await app.Invoice.fields(idOf(0)))?.token}`);
});

test("an index that cannot answer is not needed", async () => {
  const { filter, objects } = await openWith("Invoice", range(6).map(invoice));
  vi.spyOn(objects, "find").mockRejectedValue(new Error("it is being built"));
  expect((await filter(where("status", "is", "paid"))).text).toContain("Found 2 objects");
});

test("a list and a download load the objects that lack a field, and a random value stays", async () => {
  class Next extends Invoice {
    discount = 5;
    token = crypto.randomUUID();
  }
  const { app: old } = await openWith("Invoice", range(3).map(invoice));
  await using app = await openInMemory({ Invoice: Next }, { from: old });
  const go = (path: string) => visit(senderOf(dashboard(app)), path);
  const { html } = await go("/objects.csv?class=Invoice");
  for (const at of range(3)) expect(html).toContain(`,5,${(await app.Invoice.fields(idOf(at)))?.token}`);
  const page = await go("/objects?class=Invoice&field0=discount&test0=is&value0=5&sum=discount");
  expect(page.text).toContain("Found 3 objects. Total of discount: 15");
});

test("a prefix and the search of an index are shown with the totals that they limit", async () => {
  const { send } = await openWith("Invoice", range(12).map(invoice));
  const absent = await visit(send, "/ops/object?class=Invoice&id=i0001");
  const page = await (await absent.click("List the ids that begin with “i0001”")).submit("Filter", { sum: "cents" });
  expect(page.text).toContain("Total of cents: 21");
  const all = await page.click("id begins with: “i0001” ×");
  expect(all.text).toContain("Total of cents: 66");
  expect((await csvOf(all)).trim().split("\n")).toHaveLength(13);
  const found = await visit(send, "/ops/objects?class=Invoice&index=byStatus&key0=paid&from=o");
  expect((await found.click("Count, total or download")).text).toMatch(
    /status is “paid” and branch is from “o”.*Found 2 /s,
  );
});

test("a cell is that of the command line", () => {
  const cycle: Row = {};
  cycle["self"] = cycle;
  const sparse = Object.assign([], { 2: 1 });
  const values = ["", "=1", 'a"b', -1, -0, Number.NaN, -5n, null, undefined, true, new Date(0), new Date(Number.NaN)];
  for (const value of [
    ...values,
    values,
    cycle,
    sparse,
    new Set([1n]),
    new Map([["a", 1]]),
    new Map([[1, "a"]]),
    Buffer.of(251),
  ]) {
    const [json, ...shared] = JSON.parse(serialize(value, "", NO_CLASSES));
    expect(cellOf(value)).toBe(valueCell(json, shared));
  }
});

test("the unfiltered list has a download, which needs a user and is logged without values", async () => {
  const { ops, send, logged } = await openWith("Plain", [{ name: "Zoë" }, { id: 7, "@a": "x,y" }]);
  const page = await visit(send, "/ops/objects?class=Plain");
  expect(page.text).toContain("Found 2 objects");
  const { path } = await page.click("Download CSV");
  expect(logged).toMatchObject([{ by: "ada" }, { action: "download", by: "ada", class: "Plain", rows: 2 }]);
  const response = await send(path);
  expect(response.headers.get("Content-Disposition")).toContain('attachment; filename="Plain.csv"');
  expect(Buffer.from(await response.arrayBuffer()).toString()).toBe(
    `\ufeffid,name,fields.id,'@a\ni00000,Zoë,,\ni00001,,7,"x,y"\n`,
  );
  expect((await ops.fetch(new Request(`http://localhost${path}`), undefined)).status).toBe(401);
  expect((await send(path, { method: "HEAD" })).status).toBe(200);
  expect(logged).toHaveLength(4);
  await (await send(`${path}&field0=name&value0=Zoë`)).text();
  expect(JSON.stringify(logged)).not.toContain("Zo");
});

test("a download reads only as its consumer does, and fails if a column appears meanwhile", async () => {
  const { send, objects, logged } = await openWith(
    "Plain",
    range(1_500).map(() => ({ text: "x".repeat(1_000) })),
  );
  const fields = vi.spyOn(objects, "loaded");
  const reader = ((await send("/ops/objects.csv?class=Plain")).body as ReadableStream<Uint8Array>).getReader();
  await reader.read();
  await reader.read();
  await objects.get(idOf(1_499)).set({ late: 1 });
  expect(fields.mock.calls.length).toBeLessThan(1_500 + 300);
  let text = "";
  const readAll = async () => {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) text += Buffer.from(chunk.value);
  };
  await expect(readAll()).rejects.toThrow("new field");
  expect(text).toMatch(/\n"INCOMPLETE[^"]*$/);
  expect(logged.at(-1)).toMatchObject({ message: expect.stringContaining("has failed"), status: 409 });
});

describe.each<[string, (ops: Dashboard) => Promise<string>]>([
  ["node:http", async (ops) => `${await inNode(ops)}/ops/`],
  ["Express", async (ops) => `${await inExpress(ops)}/ops/`],
  ["Fastify", async (ops) => `${await inFastify(ops)}/ops/`],
  ["listen", async (ops) => (await ops.listen()).url],
])("a download through %s", (_, start) => {
  test("is complete, stops when the client leaves, and breaks the connection if it fails", async () => {
    const { ops, objects, logged } = await openWith("Plain", range(300).map(invoice));
    const url = `${await start(ops)}objects.csv?class=Plain`;
    expect((await (await fetch(url)).text()).split("\n")).toHaveLength(302);

    // 300 MB, which no buffer of a socket holds.
    const fields = vi.spyOn(objects, "loaded").mockResolvedValue({ version: 0, fields: { text: "x".repeat(1 << 20) } });
    const [response] = (await once(get(url), "response")) as [IncomingMessage];
    await vi.waitFor(() => expect(fields.mock.calls.length).toBeGreaterThan(300), 60_000);
    response.destroy();
    await vi.waitFor(() => expect(logged.at(-1)?.["message"]).toContain("was cancelled"), 60_000);
    expect(fields.mock.calls.length).toBeLessThan(400);

    let calls = 0;
    fields.mockImplementation(async () => {
      if (++calls > 500) throw new Error("no quorum");
      return { text: "x".repeat(1_000) } as never;
    });
    await expect((await fetch(url)).text()).rejects.toThrow();
  });
});
