import { expect, test } from "vitest";
import { emit, invertChanges, objectOf, open } from "../../../../src/index.ts";
import { checkLine } from "../../../../src/services/object/data/check-line.ts";
import { exportLines } from "../../../../src/services/object/data/export.ts";
import { LineRecords } from "../../../../src/services/object/data/line-records.ts";
import type { HeaderLine } from "../../../../src/services/object/data/lines.ts";
import { SWEEP_HISTORY } from "../../../../src/services/object/store/history/format.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { exportOf, importOf, storedIn } from "../transfer.ts";
import { all, changesOf, take } from "./entries.ts";

class Plain {
  name: unknown = "";
  tags = new Map<unknown, unknown>();

  rename(name: unknown): void {
    this.name = name;
    emit(typeof name === "string" ? name.slice(0, 20) : "other");
  }

  tag(key: unknown, value: unknown): void {
    this.tags.set(key, value);
  }
}

class Customer extends Plain {
  static history = { keepMs: 1e12 };
}

class Note extends Plain {
  static history = true;

  renameCustomer(id: string): void {
    objectOf(Customer, id).rename("by a note");
  }
}

const CLASSES = { Customer, Note, Plain };
const openImport = (directory: string) => open(CLASSES, { directory, peers: 1 });

/** A store with entries of every shape, whose erased and dropped rows are not swept. */
async function prepare() {
  const cluster = new MemoryCluster();
  const propose = cluster.store.propose.bind(cluster.store);
  cluster.store.propose = async (command) => {
    if ((command as unknown[])[0] === SWEEP_HISTORY) throw new Error("no sweeps");
    return propose(command);
  };
  {
    await using earlier = await cluster.openMany({ Customer: Plain });
    for (const id of ["old", "untouched"]) await earlier.Customer.get(id).tag(1n, new Date(5));
  }
  await using app = await cluster.openMany(CLASSES);
  await app.Note.get("n").rename("x".repeat(20));
  await app.Note.get("dropped").tag("k", "a dropped secret");
  await app.Note.get("dropped").tag("k", 1);
  await app.Note.dropHistory();
  await app.Customer.get("old", { by: "ada" }).tag(null, undefined);
  const shared = { toString: 1 };
  for (const name of [[shared, shared], null, "long".repeat(20_000), "short"]) await app.Customer.get("a").rename(name);
  cluster.time -= 60_000;
  await app.Note.get("n").renameCustomer("b");
  cluster.time += 120_000;
  for (let count = 0; count < 300; count++) await app.Customer.get("busy").tag(count % 2, count);
  for (const objects of [app.Customer, app.Plain]) {
    await objects.get("gone").rename("an erased secret");
    await objects.erase("gone", { by: "dpo" });
  }
  await app.Customer.get("deleted").rename("last");
  await app.Customer.delete("deleted");
  const lines = (await all(exportLines(storedIn(cluster)))).map((line) => JSON.stringify(line));
  expect(JSON.stringify([...cluster.store.state.entries()])).toMatch(
    /dropped secret.*erased secret|erased secret.*dropped secret/,
  );
  return { lines, entries: await all(app.Customer.changes()), setBackAt: cluster.time - 120_000 };
}

test("history survives an export and an import, without what is erased or dropped", async () => {
  const { lines, entries, setBackAt } = await prepare();
  expect(lines.join()).not.toContain("secret");
  const directory = await importOf(lines);
  expect(await exportOf(directory)).toEqual(lines);

  const last = entries.at(-1)?.position as number;
  await using app = await openImport(directory);
  expect(await all(app.Customer.changes())).toStrictEqual(entries);
  expect(await all(app.Customer.history("a"))).toStrictEqual(entries.filter(({ id }) => id === "a"));
  expect((await all(app.Customer.changes({ to: setBackAt + 1 }))).map(({ id }) => id)).toEqual(["b"]);
  expect((await all(app.Plain.changes())).map(({ kind }) => kind)).toEqual(["erased"]);
  await expect(all(app.Note.changes({ after: 2 }))).rejects.toMatchObject({ code: "ERR_COMPACTED" });
  expect(await all(app.Note.changes({ after: 3 }))).toEqual([]);
  expect(await take(app.events({ after: 6 }), 1)).toMatchObject([{ event: "last", position: 9 }]);

  await app.Customer.get("a").tag("k", 1);
  await app.Customer.get("untouched").rename("new");
  const [known, first] = await all(app.Customer.changes({ after: last }));
  expect(known?.position).toBeGreaterThan(1e15);
  expect(known?.changes).toEqual([{ path: ["tags", "k"], after: 1 }]);
  expect(first?.changes.map(({ path }) => path)).toEqual([["name"], ["tags"]]);

  // The second import has a gap, and removes the lines of some objects and entries, and edits another.
  const edited = (await exportOf(directory))
    .filter((line) => !/"object".*"id":"old"|"entry".*"id":"busy".*"after":299/.test(line))
    .map((line) => (line.startsWith('{"type":"object"') ? line.replace('"by a note"', '"edited"') : line));
  await using again = await openImport(await importOf(edited));
  await expect(all(again.Customer.changes({ after: last + 1 }))).rejects.toMatchObject({
    code: "ERR_UNKNOWN_POSITION",
  });
  for (const id of ["a", "b", "busy", "old"]) await again.Customer.get(id).tag("k", 2);
  const [a, b, busy, old] = await changesOf(again.Customer.changes({ after: first?.position }));
  expect(a).toEqual([{ path: ["tags", "k"], before: 1, after: 2 }]);
  expect(b?.[0]).toEqual({ path: ["name"], before: "edited", after: "edited" });
  expect(busy?.map(({ path }) => path)).toEqual([["name"], ["tags"]]);
  expect(old?.[0]).toEqual({ path: ["name"], after: "" });
});

test("an export finds each object's latest entry without reading ahead", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany(CLASSES);
  const ids = ["a", "a b", "a~", "ab", "gone", "é", "😀", "\uffff"];
  for (const name of ["first", "second"])
    for (const id of ids) for (const objects of [app.Customer, app.Note, app.Plain]) await objects.get(id).rename(name);
  await app.Customer.delete("gone");
  const expected = new Map<string, number>();
  for (const name of ["Customer", "Note"] as const)
    for (const { id, position } of await all(app[name].changes())) expected.set(`${name} ${id}`, position);
  expected.delete("Customer gone");

  let read = 0;
  async function* records(prefix: string) {
    for (const record of cluster.store.state.entries({ prefix })) {
      read++;
      yield [record];
    }
  }
  const found = new Map<string, number>();
  for await (const line of exportLines({ ...storedIn(cluster), records })) {
    if (line.type !== "object" || line.latestEntry === undefined) continue;
    if (found.size === 0) expect(read).toBeLessThan(ids.length);
    found.set(`${line.class} ${line.id}`, line.latestEntry.position);
  }
  expect(found).toEqual(expected);
});

const HEADER = {
  type: "flotilla-objects",
  format: 9,
  peers: ["p1"],
  lastEvent: 0,
  lastEntry: 20,
  entryGaps: [[5, 10]],
};
const HISTORY = { type: "history", class: "A", isRecorded: true, keepMs: null, dropped: 2 };
const ENTRY = {
  type: "entry",
  class: "A",
  id: "a",
  position: 3,
  at: 1,
  kind: "changed",
  call: { method: "m" },
  changes: [],
};

test.each([
  ["keepMs: expected a number above 0, or null, got 0", { ...HISTORY, keepMs: 0 }],
  ["dropped: 21 is above lastEntry in the header, which is 20", { ...HISTORY, class: "B", dropped: 21 }],
  ["an earlier line has the history of", HISTORY],
  ["position: expected more than 2, got 2", { ...ENTRY, position: 2 }],
  ["position: 7 lies in one of the entryGaps", { ...ENTRY, position: 7 }],
  ["class: expected an identifier", { ...ENTRY, class: "", id: "" }],
  ["kind: expected one of created, changed, deleted, erased", { ...ENTRY, kind: "made" }],
  ["at: expected milliseconds since 1970", { ...ENTRY, at: 1e300 }],
  ["call.method: expected a string", { ...ENTRY, call: {} }],
  ["class: expected an identifier", { ...ENTRY, call: { id: "b", method: "m" } }],
  ["changes[0]: expected an object", { ...ENTRY, changes: [1] }],
  ["changes[0].path: expected a field", { ...ENTRY, changes: [{ path: ["a", {}] }] }],
  ["changes[0] has no property", { ...ENTRY, changes: [{ path: ["a"], afer: 1 }] }],
  ["the reference 1 is to nothing", { ...ENTRY, changes: [{ path: ["a"], after: { $: "ref", of: 1 } }] }],
  [
    "baseline: expected whole fields",
    { ...ENTRY, changes: [{ path: ["a", 1] }], baseline: [{ path: ["a"], before: 1 }] },
  ],
  ["event: expected a value", { type: "event", class: "A", id: "a", position: 1 }],
  ["event: expected none with isErased", { type: "event", class: "A", id: "a", position: 1, event: 1, isErased: true }],
])("an import refuses a line: %s", (message, line) => {
  const records = new LineRecords(checkLine(HEADER) as HeaderLine);
  records.add(checkLine(HISTORY));
  expect(() => records.add(checkLine(line))).toThrow(message);
});

test("an import keeps what taking an entry back depends on", async () => {
  const cluster = new MemoryCluster();
  {
    await using first = await cluster.openMany(CLASSES);
    for (const name of [new Set("ab"), new Set("cba")]) await first.Note.get("n").rename(name);
    await first.Note.get("n").tag("k", 1);
  }
  const lines = (await all(exportLines(storedIn(cluster)))).map((line) => JSON.stringify(line));
  await using app = await openImport(await importOf(lines));
  const [, reordered = [], tagged = []] = await changesOf(app.Note.history("n"));
  await expect(app.Note.patch("n", invertChanges(reordered))).rejects.toThrow("order");
  expect(tagged[0]?.reversal).toEqual({ version: 0 });
});
