import { describe, expect, onTestFinished, test, vi } from "vitest";
import { showQuery } from "../../../../src/cli/objects/query.ts";
import { find, schedule } from "../../../../src/index.ts";
import { layoutsKey } from "../../../../src/services/object/store/keys.ts";
import { COMMIT, type Commit, type Query } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { storedIn } from "../transfer.ts";

// The queries and unique keys that are refused, since their result could be wrong.

class Ticket {
  static indexes: object = { byStatus: ["status"], byCode: { fields: ["code"], unique: true } };
  status: unknown = "new";
  code: string | null = null;
  tags: unknown = null;

  set(fields: object): void {
    Object.assign(this, fields);
  }
  search(options: object): number {
    return find(this.constructor as never, "byStatus" as never, options as never).items.length;
  }
  searchLater(): void {
    schedule(this as Ticket, "note", { in: 0 });
  }
  note(): void {
    this.tags = this.search({});
  }
}

class WithField extends Ticket {
  priority = "normal";
}

const DEFAULTS = { priority: "normal" };

class WithAssigned extends Ticket {
  constructor() {
    super();
    Object.assign(this, DEFAULTS);
  }
}

/** `WithAssigned` in other words. */
class Reworded extends Ticket {
  constructor(id = "") {
    super();
    if (id !== "?") Object.assign(this, DEFAULTS);
  }
}

class Incompatible extends Ticket {
  static version = 1;
  migrate(): void {
    if (this.status === "bad") throw new Error("unlucky");
  }
}

class Compatible extends WithField {
  static version = 1;
  static compatibleSince = 0;
  migrate(): void {}
}

// biome-ignore lint/suspicious/noExplicitAny: each test queries the fields of several releases.
type Tickets = any;

const REFUSED = { code: "ERR_INDEX_UNAVAILABLE", message: expect.stringContaining("app.Ticket.migrateAll()") };
const NORMAL = { filter: { priority: "normal" } };

/** How the store has recorded the layouts of the objects that exist when a later release starts. */
const RECORDS = ["exactly", "as before format 17", "not at all, as after an import"] as const;

/** A store in which a release has left the tickets "a" and "b". */
async function storeOf(First: typeof Ticket, record: (typeof RECORDS)[number] = "exactly") {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const open = async (Class: typeof Ticket, options = {}): Promise<Tickets> => {
    const app = await cluster.openMany({ Ticket: Class }, options);
    onTestFinished(() => app.stop());
    return app.Ticket;
  };
  const propose = cluster.store.propose.bind(cluster.store);
  const spy = vi.spyOn(cluster.store, "propose").mockImplementation((command) => {
    const commit = command as Commit;
    if (commit[0] !== COMMIT || record === "exactly") return propose(command);
    const layouts = commit[7]?.map(({ object, version, declared }) => ({ object, version, declared }));
    return propose([...commit.slice(0, 7), ...(record === "as before format 17" ? [layouts] : [])]);
  });
  const first = await open(First);
  for (const id of "ab") await first.get(id).set({ status: "open", code: id });
  spy.mockRestore();
  expect(cluster.store.state.get(layoutsKey("Ticket")) === undefined).toBe(record === RECORDS[2]);
  return { cluster, open, first };
}

/** The number of tickets, through the app and in a method. */
const counts = (tickets: Tickets, options = {}) =>
  Promise.all([tickets.count("byStatus", options), tickets.get("absent").search(options)]);

async function expectRefused(tickets: Tickets, options = {}, refusal: object = REFUSED): Promise<void> {
  await expect(tickets.count("byStatus", options)).rejects.toMatchObject(refusal);
  await expect(tickets.get("absent").search(options)).rejects.toMatchObject(refusal);
}

describe.each(RECORDS)("with layouts that are recorded %s", (record) => {
  test.each([WithField, WithAssigned, Compatible])("only the new field of %o awaits a writer", async (Next) => {
    const { open } = await storeOf(Ticket, record);
    const reader = await open(Next, { readOnly: true });
    expect(await counts(reader)).toEqual([2, 2]);
    await expectRefused(reader, NORMAL);
    await expect(reader.sum("byStatus", "priority")).rejects.toMatchObject(REFUSED);
    await expect(reader.groups("byStatus", { by: ["priority"] })).rejects.toMatchObject(REFUSED);
    const { items } = await reader.find("byStatus", { select: ["priority"] });
    expect(items).toEqual([..."ab"].map((id) => ({ id, fields: { priority: "normal" } })));
    const tickets = await open(Next);
    for (const one of [tickets, reader]) expect(await counts(one, NORMAL)).toEqual([2, 2]);
  });

  test.each([
    [WithField, WithField],
    [WithAssigned, WithAssigned],
    [WithAssigned, Reworded],
    [WithField, Reworded],
    [Reworded, WithField],
    [Compatible, WithField],
  ])("nothing is refused after %o for %o", async (First, Next) => {
    const tickets = await (await storeOf(First, record)).open(Next);
    await tickets.get("a").set({ code: "c" });
    expect(await counts(tickets, NORMAL)).toEqual([2, 2]);
  });

  test("the sole owner stores an incompatible migration that a unique index needs", async () => {
    const tickets = await (await storeOf(Ticket, record)).open(Incompatible, { isAlone: true });
    await tickets.get("c").set({ code: "c" });
    expect(await counts(tickets)).toEqual([3, 3]);
  });

  test("in a shared store, an incompatible migration stops queries and new keys", async () => {
    const { open } = await storeOf(Ticket, record);
    const tickets = await open(Incompatible);
    await expect(tickets.get("c").set({ code: "c" })).rejects.toMatchObject(REFUSED);
    await expectRefused(tickets);
    await tickets.get("c").set({ status: "open" });
    expect([(await tickets.list()).ids, await tickets.fields("a")]).toMatchObject([[..."abc"], { code: "a" }]);
    expect(await tickets.delete("b")).toBe(true);
    await tickets.migrateAll();
    await tickets.get("c").set({ code: "c" });
    expect(await counts(tickets)).toEqual([2, 2]);
  });

  test("a higher, incompatible version stops queries until its objects are gone", async () => {
    const tickets = await (await storeOf(Incompatible, record)).open(Ticket);
    await expectRefused(
      tickets,
      {},
      { message: expect.stringContaining("version 1, which this version 0 cannot use") },
    );
    await tickets.get("c").set({ code: "c" });
    for (const id of "ab") await tickets.delete(id);
    await tickets.migrateAll();
    expect(await counts(tickets)).toEqual([1, 1]);
  });

  test("the command line takes the latest objects for the class", async () => {
    const { cluster, open, first } = await storeOf(Ticket, record);
    const show = (values: object) => all(showQuery(storedIn(cluster), "Ticket", { index: "byStatus", ...values }));
    expect(await show({ count: true })).toEqual(["2\n"]);
    const compatible = await cluster.openMany({ Ticket: Compatible });
    await compatible.stop();
    await first.get("b").set({ status: "paid" });
    expect(await show({ count: true })).toEqual(["2\n"]);
    await expect(show({ select: ["priority"] })).rejects.toMatchObject(REFUSED);
    const tickets = await open(Object.assign(class extends Incompatible {}, { version: 2 }));
    await tickets.get("a").set({});
    await expect(show({ count: true })).rejects.toMatchObject(REFUSED);
    await tickets.migrateAll();
    expect(await show({ count: true })).toEqual(["2\n"]);
  });
});

test("a read-only start surveys nothing, and queries share one survey", async () => {
  const { cluster, open } = await storeOf(Ticket, RECORDS[2]);
  const read = vi.spyOn(cluster.store, "read");
  const surveys = () => read.mock.calls.filter(([query]) => (query as Query).ask === "survey").length;
  const tickets = await open(Ticket, { readOnly: true });
  expect(surveys()).toBe(0);
  for (const _ of "12") await Promise.all([tickets.count("byStatus"), tickets.count("byCode")]);
  expect(surveys()).toBe(1);
});

test("every process names the objects that have failed, and the advice ends the refusal", async () => {
  const { open, first } = await storeOf(Ticket);
  await first.get("b").set({ status: "bad" });
  const [tickets, other] = [await open(Incompatible), await open(Incompatible)];
  await tickets.migrateAll();
  await expectRefused(other, {}, { message: expect.stringContaining("has failed, as for 'b'") });
  await expect(other.get("c").set({ code: "c" })).rejects.toThrow("has failed, as for 'b'");
  await tickets.delete("b");
  await tickets.migrateAll();
  await other.get("c").set({ code: "c" });
  expect(await counts(other)).toEqual([2, 2]);
});

test("migrateAll also ends the refusal if no object is left", async () => {
  const tickets = await (await storeOf(Ticket)).open(Incompatible, { isAlone: true });
  for (const id of "ab") await tickets.delete(id);
  await tickets.migrateAll();
  await tickets.get("c").set({ code: "c" });
  expect(await counts(tickets)).toEqual([1, 1]);
});

test("an old field that a compatible migration assigns awaits it", async () => {
  class Renaming extends Compatible {
    override migrate(): void {
      this.code &&= this.code.toUpperCase();
    }
  }
  const { open, first } = await storeOf(Ticket);
  const reader = await open(Renaming, { readOnly: true });
  expect(await counts(reader)).toEqual([2, 2]);
  await expect(reader.count("byCode")).rejects.toMatchObject(REFUSED);
  const tickets = await open(Renaming);
  await first.get("d").set({ code: "d" });
  for (const code of "AD")
    await expect(tickets.get("c").set({ code })).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
});

test("the initial value of a new unique field is a key from the first call on", async () => {
  class Keyed extends Ticket {
    static override indexes = {
      byEmail: { fields: ["email"], unique: true },
      bySlug: { fields: ["slug"], unique: true },
    };
    email = null;
    slug: string;
    constructor(id = "") {
      super();
      this.slug = id;
    }
  }
  const tickets = await (await storeOf(Ticket)).open(Keyed);
  await tickets.get("a").set({ email: "ada@" });
  await expect(tickets.get("a").set({ slug: "b" })).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
});

test("a timer waits while an object cannot be migrated", async () => {
  await using old = await openInMemory({ Ticket });
  for (const id of "ab") await old.Ticket.get(id).set({ status: id === "a" ? "open" : "bad" });
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  await using app = await openInMemory({ Ticket: Incompatible }, { from: old, logger });
  await app.Ticket.get("a").searchLater();
  await app.clock.advance(60_000);
  expect(await app.Ticket.fields("a")).toMatchObject({ tags: null });
  await app.Ticket.delete("b");
  await app.Ticket.migrateAll();
  await app.clock.advance(60_000);
  expect(await app.Ticket.fields("a")).toMatchObject({ tags: 1 });
});

test("open builds a new unique index, also over duplicates", async () => {
  const { open, first } = await storeOf(Object.assign(class extends Ticket {}, { indexes: {} }));
  const ids = Array.from({ length: 1_100 }, (_, at) => `${at}`);
  await Promise.all(ids.map((id) => first.get(id, { timeoutMs: 60_000 }).set({ code: id === "0" ? "a" : id })));
  const tickets = await open(Ticket);
  await expect(tickets.get("c").set({ code: "b" })).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
});

test("a lone bound selects values of its own type", async () => {
  const { first } = await storeOf(Ticket);
  const values = [null, false, true, 1, 2, -1n, 2n, new Date(1), new Date(2)];
  for (const [at, status] of values.entries()) await first.get(`${at}`).set({ status });
  for (const bound of [true, 2, 2n, new Date(2)]) {
    expect(await counts(first, { from: bound })).toEqual([1, 1]);
    expect(await counts(first, { to: bound })).toEqual([1, 1]);
  }
  const ranges = [{ to: "z" }, { from: null }, { from: null, to: 2 }, { to: null }, { from: 2, to: "" }];
  expect(await Promise.all(ranges.map((range) => first.count("byStatus", range)))).toEqual([2, 11, 4, 0, 5]);
});

test.each([
  [["red"], "tags"],
  [new Set(["red"]), "tags"],
  [[{ name: "red" }], "tags.name"],
])(
  "a filter that meets the list %o is refused, unless it asks for null or leaves the object out",
  async (tags, path) => {
    const { first } = await storeOf(Ticket);
    await first.get("a").set({ tags: { name: "blue" } });
    await first.get("b").set({ tags });
    const refusal = {
      name: "TypeError",
      message: expect.stringContaining("Ticket 'b' cannot be filtered: tags is a list"),
    };
    const filter = { [path]: "red" };
    await expectRefused(first, { filter }, refusal);
    await expect(first.find("byStatus", { filter })).rejects.toMatchObject(refusal);
    await expect(first.get("b").search({ filter })).rejects.toMatchObject(refusal);
    expect(await counts(first, { filter: { ...filter, code: "a" } })).toEqual([0, 0]);
    expect(await counts(first, { filter: { tags: null } })).toEqual([0, 0]);
  },
);

test.each([
  ["gross", "gross is a getter"],
  ["colour", "If objects do store that field, declare it in the class"],
  ["lines.cents", "lines is an array"],
  ["name.length", "name is a string"],
])("the path %s is refused", async (path, problem) => {
  class Invoice {
    static indexes = { byName: ["name"] };
    name = "";
    lines = [];
    get gross(): number {
      return this.lines.length;
    }
  }
  await using app = await openInMemory({ Invoice });
  const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringContaining(problem) };
  await expect((app.Invoice as Tickets).sum("byName", path)).rejects.toMatchObject(refusal);
  await expect((app.Invoice as Tickets).find("byName", { filter: { [path]: 1 } })).rejects.toMatchObject(refusal);
});

test("a class with fewer fields stops the queries of a reader only by creating an object", async () => {
  const reopen = async (from: Tickets, Class: typeof Ticket, readOnly = false): Promise<Tickets> => {
    await from?.stop();
    const app = await openInMemory({ Ticket: Class }, { from, readOnly });
    onTestFinished(() => app.stop());
    return app;
  };
  let app = await reopen(undefined, WithField);
  await app.Ticket.get("1").set({ status: "open" });

  app = await reopen(app, Ticket);
  await app.Ticket.get("1").set({ status: "paid" });
  await app.Ticket.get("1").set({ status: "closed" });
  app = await reopen(app, WithField, true);
  expect(await app.Ticket.count("byStatus", NORMAL)).toBe(1);

  app = await reopen(app, Ticket);
  await app.Ticket.get("2").set({ status: "open" });
  app = await reopen(app, WithField, true);
  await expect(app.Ticket.count("byStatus", NORMAL)).rejects.toMatchObject(REFUSED);
});
