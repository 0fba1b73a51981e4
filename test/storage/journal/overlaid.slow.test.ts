import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { MachineChanges } from "../../../src/storage/buffer/machine-changes.ts";
import { MemoryDisk } from "../../../src/storage/index.ts";
import { OverlaidRecords } from "../../../src/storage/journal/overlaid.ts";
import type { RecordWrite } from "../../../src/storage/tables/records.ts";

const KEYS = 12;
const value = fc.option(fc.uint8Array({ minLength: 1, maxLength: 3 }), { nil: undefined, freq: 2 });
const write: fc.Arbitrary<RecordWrite> = fc.oneof(
  fc.record({ table: fc.constantFrom("log", "terms", "snapshot"), key: fc.nat(KEYS), value }),
  fc.record({ table: fc.constantFrom("meta", "machine"), key: fc.nat(KEYS).map((n) => `k${n}`), value }),
);
const writes = fc.array(write, { maxLength: 30 });
const range = fc.record({
  from: fc.nat(KEYS).map((n) => `k${n}`),
  to: fc.nat(KEYS).map((n) => `k${n}`),
  limit: fc.integer({ min: 1, max: KEYS }),
  reverse: fc.boolean(),
});

/** Records with writes laid over them, and records with the same writes in them. */
function both(below: RecordWrite[], above: RecordWrite[]) {
  const [base, whole] = [new MemoryDisk(), new MemoryDisk()];
  base.commit(below);
  whole.commit(below);
  whole.commit(above);
  const changes = new MachineChanges();
  for (const { table, key, value } of above) if (table === "machine") changes.set(String(key), value);
  const overlaid = new OverlaidRecords(base);
  overlaid.add(above.filter(({ table }) => table !== "machine"));
  return { base, overlaid, changes, state: changes.over(base), whole };
}

describe("records with writes laid over them", () => {
  it("are read as if they contained the writes", async () => {
    await fc.assert(
      fc.property(writes, writes, range, fc.nat(KEYS), (below, above, { from, to, limit, reverse }, key) => {
        const { overlaid, state, whole } = both(below, above);
        for (const table of ["log", "terms", "snapshot"] as const) {
          expect(overlaid.get(table, key)).toEqual(whole.get(table, key));
          expect(overlaid.floor(table, key)).toBe(whole.floor(table, key));
          expect(overlaid.keysFrom(table, key)).toEqual(whole.keysFrom(table, key));
          expect(overlaid.keysFrom(table, key, limit)).toEqual(whole.keysFrom(table, key, limit));
        }
        expect(overlaid.get("meta", `k${key}`)).toEqual(whole.get("meta", `k${key}`));
        expect(state.get("machine", `k${key}`)).toEqual(whole.get("machine", `k${key}`));
        expect(state.machineKeys({ from, to, limit })).toEqual(whole.machineKeys({ from, to, limit }));
        expect(state.page({ from, to, limit, reverse })).toEqual(whole.page({ from, to, limit, reverse }));
      }),
      { numRuns: 2_000 },
    );
  });

  it("are equal after the writes are written to them", async () => {
    await fc.assert(
      fc.property(writes, writes, (below, above) => {
        const { base, overlaid, whole } = both(below, above);
        base.commit(overlaid.writes());
        for (const table of ["log", "terms", "snapshot"] as const) {
          expect(base.keysFrom(table, 0)).toEqual(whole.keysFrom(table, 0));
          for (const key of whole.keysFrom(table, 0)) expect(base.get(table, key)).toEqual(whole.get(table, key));
        }
        for (let key = 0; key <= KEYS; key++) expect(base.get("meta", `k${key}`)).toEqual(whole.get("meta", `k${key}`));
      }),
    );
  });

  it("come to the same when entries are appended, cut off, rewritten and compacted", async () => {
    const steps = fc.array(fc.constantFrom("append", "append", "cut", "rewrite", "compact", "move"), {
      size: "medium",
    });
    await fc.assert(
      fc.property(steps, (all) => {
        const { base, whole } = both([], []);
        let overlaid = new OverlaidRecords(base);
        for (const [at, step] of all.entries()) {
          const keys = whole.keysFrom("log", 0);
          const append = step === "append";
          const key = append ? (keys.at(-1) ?? 0) + 1 : keys.at(step === "compact" ? 0 : -1);
          if (step === "move") {
            base.commit(overlaid.writes());
            overlaid = new OverlaidRecords(base);
          } else if (key !== undefined) {
            const value = append || step === "rewrite" ? Uint8Array.of(at) : undefined;
            whole.commit([{ table: "log", key, value, append }]);
            overlaid.add([{ table: "log", key, value, append }]);
          }
          expect(overlaid.keysFrom("log", 0, 2)).toEqual(whole.keysFrom("log", 0, 2));
          for (const each of keys) expect(overlaid.get("log", each)).toEqual(whole.get("log", each));
        }
      }),
      { seed: 1, numRuns: 300 },
    );
  });

  it("have nothing to write of what was appended and removed again", () => {
    const appended: RecordWrite = { table: "log", key: 1, value: Uint8Array.of(1), append: true };
    const { overlaid } = both([], [appended, { table: "log", key: 1, value: undefined }]);
    expect(overlaid.writes()).toEqual([]);
    expect(overlaid.removals).toBe(0);
  });

  it("find a pending key without a look at each removed key before it", () => {
    const below = Array.from({ length: 50 }, (_, key): RecordWrite => ({ table: "log", key, value: Uint8Array.of(1) }));
    const removals = below.map((each) => ({ ...each, value: undefined }));
    const { base, overlaid } = both(below, [...removals, { table: "log", key: 50, value: Uint8Array.of(1) }]);
    const floor = vi.spyOn(base, "floor");
    expect(overlaid.floor("log", 60)).toBe(50);
    expect(floor).toHaveBeenCalledTimes(1);
  });

  it("do not change in a frozen view when more is written", async () => {
    await fc.assert(
      fc.property(writes, writes, writes, range, (below, above, later, { from, to, limit }) => {
        const { base, changes, whole } = both(below, above);
        const frozen = changes.freezeOver(base.freeze());
        base.commit(later);
        changes.drop("", "z");
        expect(frozen.page({ from, to, limit }).map(({ key }) => key)).toEqual(
          whole.page({ from, to, limit }).map(({ key }) => key),
        );
        for (const record of frozen.page({ from, to, limit }))
          expect(record.value).toEqual(whole.get("machine", record.key));
      }),
    );
  });

  it("return copies, which do not change when the memory of the writes is reused", () => {
    const bytes = Uint8Array.of(1, 2, 3);
    const { base, overlaid, changes, state } = both(
      [],
      [
        { table: "machine", key: "k1", value: bytes },
        { table: "log", key: 1, value: bytes },
      ],
    );
    const read = [
      overlaid.get("log", 1),
      state.get("machine", "k1"),
      state.page({ from: "k", to: "l", limit: 9 })[0]?.value,
      changes.freezeOver(base).page({ from: "k", to: "l", limit: 9 })[0]?.value,
    ];
    bytes.fill(0);
    for (const value of read) expect(value).toEqual(Uint8Array.of(1, 2, 3));
  });

  it("return further pages after a full page of the underlying records", () => {
    const below = Array.from({ length: 5 }, (_, at): RecordWrite => {
      return { table: "machine", key: `k${at}`, value: new Uint8Array(400_000).fill(at) };
    });
    const above: RecordWrite[] = [
      { table: "machine", key: "k1", value: undefined },
      { table: "machine", key: "k3a", value: Uint8Array.of(9) },
      { table: "machine", key: "k9", value: Uint8Array.of(9) },
    ];
    const { state } = both(below, above);
    const keys: string[] = [];
    for (let from = "k"; ;) {
      const page = state.page({ from, to: "l", limit: 100 });
      const last = page.at(-1);
      if (last === undefined) break;
      keys.push(...page.map(({ key }) => key));
      from = `${last.key}\0`;
    }
    expect(keys).toEqual(["k0", "k2", "k3", "k3a", "k4", "k9"]);
  });
});
