import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { objects } from "../../../src/cli/objects/command.ts";
import { parseHistoryView, showHistory } from "../../../src/cli/objects/history.ts";
import { showIds, showObject, showOverview } from "../../../src/cli/objects/show.ts";
import { backup, objectOf, open } from "../../../src/index.ts";
import { UsageError } from "../../../src/tools/text/usage-error.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";
import { all } from "../../services/object/history/entries.ts";
import { MemoryCluster } from "../../services/object/memory-cluster.ts";
import { storedIn } from "../../services/object/transfer.ts";

class Plain {
  country: unknown = "DE";
  tags = new Map<unknown, unknown>();

  move(country: unknown): void {
    this.country = country;
  }

  tag(key: unknown, value: unknown): void {
    this.tags.set(key, value);
  }

  moveOther(id: string, country: string): void {
    objectOf(Customer, id).move(country);
  }
}

class Customer extends Plain {
  static history = { keepMs: 1e12 };
}

class Order extends Plain {
  static history = true;
}

/** Each call is made one minute after the one before, from 10:01 on. */
async function prepare() {
  const cluster = new MemoryCluster();
  cluster.time = Date.parse("2026-12-24T10:00Z");
  {
    await using earlier = await cluster.openMany({ Customer: Plain });
    await earlier.Customer.get("17").move("AT");
  }
  await using app = await cluster.openMany({ Customer, Order, Plain });
  const shared = [1n];
  for (const call of [
    () => app.Customer.get("17", { by: "bob" }).tag("k", undefined),
    () => app.Customer.get("17", { by: "ada\x1b[2J" }).move("F\x9bR\n"),
    () => app.Plain.get("p").moveOther("17", "x".repeat(70_000)),
    () => app.Customer.get("18").move([shared, shared]),
    () => app.Customer.erase("19", { by: "dpo" }),
  ]) {
    cluster.time += 60_000;
    await call();
  }
  await app.Order.get("dropped").move("IT");
  await app.Order.dropHistory();
  for (let count = 0; count < 1_001; count++) await app.Order.get("o").move(count);
  await app.Order.delete("o");
  await app.Order.delete("dropped");
  const stored = storedIn(cluster);
  const show = async (address: string[], values: Parameters<typeof parseHistoryView>[1] = {}) => {
    const pieces = await all(showHistory(stored, parseHistoryView(address, values), values.json === true));
    const hints = pieces.flatMap((piece) => (typeof piece === "string" ? [] : piece.hint));
    return { out: pieces.filter((piece) => typeof piece === "string").join(""), hints };
  };
  const positions = async (address: string[], values: Parameters<typeof show>[1]) =>
    JSON.parse((await show(address, { ...values, json: true })).out).entries.map(
      ({ position }: { position: number }) => position,
    );
  return { stored, show, positions };
}

test("the text tells who has changed what, and users' text stays text", async () => {
  const { show } = await prepare();
  expect(await show(["Customer"])).toEqual({
    hints: [],
    out: String.raw`2026-12-24T10:01:00.000Z  Customer "17" changed by "bob" in tag(), position 1
  tags['k']: (absent) -> undefined
  country (unchanged): 'AT'
2026-12-24T10:02:00.000Z  Customer "17" changed by "ada\u001b[2J" in move(), position 2
  country: 'AT' -> 'F\x9BR\n'
2026-12-24T10:03:00.000Z  Customer "17" changed in moveOther() of Plain "p", position 3
  country: 'F\x9BR\n' -> (too large or absent)
2026-12-24T10:04:00.000Z  Customer "18" created in move(), position 4
  country: (absent) -> [ <ref 1>, <ref 1> ]
  <ref 1> = [ 1n ]
  tags: (absent) -> Map(0) {}
2026-12-24T10:05:00.000Z  Customer "19" erased by "dpo" in erase(), position 5
`,
  });
  expect(JSON.parse((await show(["Customer", "17"], { json: true, limit: "1" })).out)).toEqual({
    entries: [
      {
        position: 1,
        at: "2026-12-24T10:01:00.000Z",
        id: "17",
        kind: "changed",
        by: "bob",
        call: { class: "Customer", id: "17", method: "tag" },
        changes: [
          { path: ["country"], before: "AT", after: "AT" },
          { path: ["tags"], before: { $: "Map", of: [] }, after: { $: "Map", of: [["k", { $: "undefined" }]] } },
        ],
      },
    ],
    next: 1,
  });
});

test("entries are selected by field, time and caller, and shown in pages", async () => {
  const { stored, show, positions } = await prepare();
  expect(await positions(["Customer"], { field: ["country"] })).toEqual([2, 3, 4, 5]);
  expect(await positions(["Customer", "17"], { field: ["tags", "other"] })).toEqual([1]);
  expect((await show(["Customer"], { field: ["tags"] })).out).not.toContain("country");
  expect(await positions(["Customer"], { from: "2026-12-24T10:02Z", to: "2026-12-24T11:04+01:00" })).toEqual([2, 3]);
  expect(await positions(["Customer"], { by: "bob" })).toEqual([1]);
  expect(await positions(["Customer"], { after: "2", limit: "2" })).toEqual([3, 4]);
  expect(await positions(["Customer"], { after: "4", limit: "2", reverse: true })).toEqual([3, 2]);
  expect(await positions(["Order", "o"], { reverse: true, limit: "2000" })).toHaveLength(1_002);
  expect((await show(["Customer"], { limit: "5" })).hints).toEqual([]);
  expect((await show(["Order", "o"])).hints).toEqual([
    "more entries follow; raise --limit, or for the next page add: --after 1006",
    "the entries of Order up to position 6 have expired or were dropped",
  ]);
  expect(await show(["Customer", "20"])).toEqual({ out: "", hints: ["no entry matches"] });
  await expect(show(["Plain"])).rejects.toThrow('the class "Plain" has no history');

  await expect(all(showObject(stored, "Order/o", false))).rejects.toThrow(/no Order "o"; .* --history/);
  await expect(all(showObject(stored, "Order/p", false))).rejects.toThrow(/no Order "p"$/);
  await expect(all(showIds(stored, "Order", false))).rejects.toThrow("--history");
  expect((await all(showOverview(stored, false))).join("")).toMatch(
    /class with history +recording +keepMs\nCustomer +yes +1000000000000\nOrder +yes +unlimited\n/,
  );
});

test.each([
  ["--history", "--history needs a class"],
  ["A --field a", "--field needs --history"],
  ["A --from 1", "--from needs --index or --history"],
  ["A --history --count", "--count needs --index"],
  ["A --history --index i", "'--index <name>' cannot be used with option '--history'"],
  ["A --history --from yesterday", "--from: expected"],
  ["A --history --limit 0", '--limit: expected a number from 1 to 9007199254740991, got "0"'],
  ["A --history --after 1.5", '--after: expected a whole number, got "1.5"'],
])("%s is wrong usage", async (args, message) => {
  const refused = objects([temporaryFolder(), ...args.split(" ")]);
  await expect(refused).rejects.toThrow(UsageError);
  await expect(refused).rejects.toThrow(message);
});

test("the command reads a running directory, a backup and an archive", async () => {
  const [directory, archive, file] = [temporaryFolder(), temporaryFolder(), join(temporaryFolder(), "backup")];
  await using app = await open({ Customer }, { directory, peers: 1, archive: { url: archive, wait: "all" } });
  for (const country of ["FR", "IT"]) await app.Customer.get("17", { by: "ada" }).move(country);
  await app.Customer.delete("17");
  await backup(directory, file);
  for (const source of [directory, file, archive]) {
    const args = ["objects", source, "Customer", "17", "--history", "--field", "country", "--reverse", "--limit", "2"];
    const child = spawn(process.execPath, [command(), ...args]);
    const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    expect(code, err).toBe(0);
    expect(out).toMatch(
      / deleted in delete\(\).*\n {2}country: 'IT' -> \(absent\)\n.* by "ada" .*\n {2}country: 'FR' -> 'IT'\n$/,
    );
    expect(err).toContain("--after 2\n");
  }
});
