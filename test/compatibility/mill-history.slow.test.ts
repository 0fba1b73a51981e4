import { expect, test } from "vitest";
import * as flotilla from "../../src/index.ts";
import { PATIENT } from "../actors/fixtures/cluster.ts";
import { isSoak } from "../built/seed.ts";
import { all, take } from "../services/object/history/entries.ts";
import { filesWith } from "../services/object/purge/fixtures/customers.ts";
import { customersOf, fieldsOf } from "./mill-customers.ts";
import { unpackAside } from "./open-states.ts";
import { partsIn } from "./shop.ts";

class Customer extends customersOf(flotilla).Customer {
  static history = true;
}

const DIRECTORIES = {
  stopped: () => partsIn(unpackAside("mill.09d8e6b.tar.br")).directory,
  killed: () => unpackAside("mill-killed.09d8e6b.tar.br"),
};

test.each(Object.entries(DIRECTORIES))(
  "objects of format 11 that were %s get a history, and can be erased",
  async (end, unpack) => {
    const directory = unpack();
    await using app = await flotilla.open({ Customer }, { directory });
    const unchanged = (id: Parameters<typeof fieldsOf>[0]) =>
      Object.entries(fieldsOf(id)).map(([field, value]) => ({ path: [field], before: value, after: value }));
    const entriesOf = async (id: string) =>
      (await all(app.Customer.history(id, PATIENT))).map(({ kind, call, changes }) => [kind, call.method, changes]);
    for (const id of ["ada", "bob"] as const) {
      await app.Customer.get(id, PATIENT).visit();
      const changes = [...unchanged(id), { path: ["visits"], before: 1, after: 2 }];
      expect(await entriesOf(id)).toEqual([["changed", "visit", changes]]);
    }
    for (const id of ["cy", "dan"] as const) {
      await app.Customer.get(id, PATIENT).visit();
      expect(await entriesOf(id)).toEqual([
        ["changed", "migrate", [...unchanged(id), { path: ["visits"], after: 0 }]],
        ["changed", "visit", [{ path: ["visits"], before: 0, after: 1 }]],
      ]);
    }

    // CI erases in one of the two.
    if (end === "stopped" && !isSoak()) return;
    expect([await app.Customer.erase("bob", PATIENT), await app.Customer.erase("eve", PATIENT)]).toEqual([true, false]);
    expect(await entriesOf("bob")).toEqual([["erased", "erase", []]]);
    expect((await take(app.events({ after: 0 }), 7)).map(({ position }) => position)).toEqual([1, 3, 4, 6, 9, 11, 12]);
    const { findings } = await app.supervisor.scrub();
    expect(findings.filter(({ outcome }) => outcome !== "sound")).toEqual([]);
    await app.purge();
    expect([...filesWith("of bob", directory), ...filesWith("of eve", directory)]).toEqual([]);
    expect(filesWith("of dan", directory)).not.toEqual([]);
  },
);
