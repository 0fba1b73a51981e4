import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PackedTable } from "../../src/storage/packed-table.ts";

test("a packed table and its copies behave like sorted maps", async () => {
  const step = fc.tuple(fc.constantFrom("set", "set", "delete", "copy"), fc.nat(1_000), fc.nat(400));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      const [table, model] = [new PackedTable(), new Map<string, number[]>()];
      const pairs = [[table, model] as const];
      for (const [action, from, count] of steps) {
        if (action === "copy") pairs.push([table.copy(), new Map(model)]);
        for (let at = from; at < from + count && action !== "copy"; at++) {
          const value = [from % 256, count % 256];
          table.set(`${at}`, action === "set" ? Uint8Array.from(value) : undefined);
          if (action === "set") model.set(`${at}`, value);
          else model.delete(`${at}`);
        }
      }
      for (const [one, expected] of pairs) {
        const keys = [...expected.keys()].sort().filter((key) => key >= "2" && key < "8");
        const page = one.page({ from: "2", to: "8", limit: 300 }).map(({ key, value }) => [key, [...value]]);
        expect(page).toEqual(keys.slice(0, 300).map((key) => [key, expected.get(key)]));
        const last = one.page({ from: "2", to: "8", limit: 300, reverse: true }).map(({ key }) => key);
        expect(last).toEqual(keys.toReversed().slice(0, 300));
        expect(one.get("500") && [...(one.get("500") ?? [])]).toEqual(expected.get("500"));
      }
    }),
    { numRuns: 40 },
  );
});
