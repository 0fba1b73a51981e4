import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { WriteBackSchedule } from "../../src/actors/peer/write-back-schedule.ts";
import { blindDelete, defer, getStored, putDecoded, putText } from "../../src/machine/built-in-writer.ts";
import { encode } from "../../src/machine/codec/codec.ts";
import { Overlay, type StateTable } from "../../src/machine/overlay.ts";
import type { StateWriter } from "../../src/machine/state-machine.ts";

/** A table in memory. */
function tableOf(content: Map<string, Uint8Array>): StateTable {
  return {
    get: (key) => content.get(key),
    page: ({ from, to, limit, reverse }) =>
      [...content]
        .filter(([key]) => key >= from && key < to)
        .sort(([left], [right]) => ((reverse ? left > right : left < right) ? -1 : 1))
        .slice(0, limit)
        .map(([key, value]) => ({ key, value })),
  };
}

/** Saves the changes of the overlay to its table. */
function flush(overlay: Overlay, content: Map<string, Uint8Array>): void {
  for (const [key, value] of overlay.changes) {
    if (value === undefined) content.delete(key);
    else content.set(key, value);
  }
  overlay.clear();
}

const keys = fc.constantFrom("", "a", "aa", "ab", "b", "b\0", "é", "\ud83d\ude00", "\uffff");
const texts = fc.constantFrom("", "text", "\ufeffé\0", "\ud83d\ude00".repeat(200));
const steps = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constant("put" as const), key: keys, value: fc.oneof(fc.nat(9), texts) }),
    fc.record({ kind: fc.constant("delete" as const), key: keys }),
    fc.record({ kind: fc.constant("flush" as const) }),
    fc.record({ kind: fc.constant("end" as const), kept: fc.boolean() }),
  ),
  { maxLength: 40 },
);

describe("an overlay", () => {
  it.each([
    ['{ "prefix": 5 }', "5"],
    ['{ "prefix": { "account": "a" } }', "{ account: 'a' }"],
    ['{ "from": 5, "reverse": true }', "5"],
  ])("quotes the bound of the range %s, which is not a string", (range, quoted) => {
    const { reader } = new Overlay(tableOf(new Map()));
    expect(() => [...reader.entries(JSON.parse(range))]).toThrow(`expected a string, got ${quoted}`);
  });

  it("behaves like a map in which all writes of a command are either kept or undone", async () => {
    await fc.assert(
      fc.property(
        steps,
        fc.record({ prefix: fc.constantFrom("", "a", "b"), from: keys, to: fc.option(keys) }),
        (all, range) => {
          const content = new Map<string, Uint8Array>();
          const overlay = new Overlay(tableOf(content));
          let kept = new Map<string, number | string>();
          /** The steps of one command. */
          let command: typeof all = [];
          for (const step of [...all, { kind: "end", kept: true } as const]) {
            if (step.kind === "put" || step.kind === "delete") {
              command.push(step);
              continue;
            }
            if (step.kind === "flush") {
              flush(overlay, content);
              continue;
            }
            const twin = new Map(kept);
            const write = command;
            overlay.change(
              (state) => {
                for (const one of write) {
                  if (one.kind === "put" && typeof one.value === "string") putText(state, one.key, one.value);
                  else if (one.kind === "put") state.put(one.key, one.value);
                  if (one.kind === "delete") expect(state.delete(one.key)).toBe(twin.has(one.key));
                  if (one.kind === "put") twin.set(one.key, one.value);
                  if (one.kind === "delete") twin.delete(one.key);
                  expect(read(state.entries())).toEqual(sorted(twin));
                }
              },
              () => step.kept,
            );
            command = [];
            if (step.kept) kept = twin;
            const { prefix, from, to } = range;
            const inRange = [...kept].filter(
              ([key]) => key.startsWith(prefix) && key >= from && (to === null || key < to),
            );
            expect(read(overlay.reader.entries({ prefix, from, to: to ?? undefined }))).toEqual(sorted(inRange));
            const descending = overlay.reader.entries({ prefix, from, to: to ?? undefined, reverse: true });
            expect(read(descending)).toEqual(sorted(inRange).toReversed());
            for (const key of ["", "a", "é"]) expect(overlay.reader.get(key)).toBe(kept.get(key));
          }
        },
      ),
      { numRuns: 300 },
    );
  });

  it("reads ranges like a map while their records are deleted, put again, restored and saved", async () => {
    const keyOf = (at: number) => String(at).padStart(2, "0");
    const anyKey = fc.nat(59).map(keyOf);
    const action = fc.oneof(
      fc.record({ kind: fc.constantFrom("put", "putDecoded", "delete"), key: anyKey }),
      fc.record({
        kind: fc.constant("take"),
        range: fc.record({ from: anyKey, to: anyKey, reverse: fc.boolean() }, { requiredKeys: [] }),
        skipped: fc.nat(2),
        count: fc.nat(20),
      }),
    );
    const outcome = fc.constantFrom("kept", "kept", "kept", "undone", "undone", "saved");
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.array(action, { maxLength: 6 }), outcome), { maxLength: 10 }), (commands) => {
        let kept = new Map(Array.from({ length: 50 }, (_, at) => [keyOf(at + 5), 0]));
        const content = new Map([...kept].map(([key, value]) => [key, encode(value, "value", 100)]));
        const overlay = new Overlay(tableOf(content));
        let value = 0;
        for (const [actions, end] of commands) {
          const twin = new Map(kept);
          const write = (state: StateWriter) => {
            for (const one of actions) {
              if (one.kind === "take") {
                const { from = "", to = "z", reverse } = one.range;
                const inRange = sorted(twin).filter(([key]) => key >= from && key < to);
                for (const entry of (reverse ? inRange.toReversed() : inRange).slice(one.skipped).slice(0, one.count)) {
                  expect(entryAt(state.entries(one.range), one.skipped)).toEqual(entry);
                  state.delete(entry[0]);
                  twin.delete(entry[0]);
                }
                continue;
              }
              if (one.kind === "delete") expect(state.delete(one.key)).toBe(twin.delete(one.key));
              else twin.set(one.key, ++value);
              if (one.kind === "put") state.put(one.key, value);
              if (one.kind === "putDecoded") putDecoded(state, one.key, value, value);
              expect(getStored(state, one.key)?.decode()).toBe(twin.get(one.key));
            }
          };
          overlay.change(write, () => end !== "undone");
          if (end !== "undone") kept = twin;
          if (end === "saved") flush(overlay, content);
          expect(read(overlay.reader.entries())).toEqual(sorted(kept));
          expect(read(overlay.reader.entries({ reverse: true }))).toEqual(sorted(kept).toReversed());
          expect(overlay.bytes).toBeGreaterThanOrEqual(0);
        }
      }),
      { numRuns: 300 },
    );
  });

  it.each([
    { reverse: false, skipped: 0 },
    { reverse: true, skipped: 0 },
    { reverse: false, skipped: 1 },
  ])("takes keys from two queues in turn without stepping over the deleted ones: %o", ({ reverse, skipped }) => {
    const all = Array.from({ length: 600 }, (_, at) => `${at % 2}/${1_000 + at}`);
    const table = tableOf(new Map(all.map((key) => [key, encode(1, "value", 100)])));
    const page = vi.spyOn(table, "page");
    const overlay = new Overlay(table);
    for (const [queue] of all.slice(2 * skipped)) {
      const take = (state: StateWriter) => {
        const entry = entryAt(state.entries({ prefix: `${queue}/`, reverse }), skipped);
        return entry !== undefined && state.delete(entry[0]);
      };
      expect(overlay.change(take, () => true)).toBe(true);
    }
    const records = page.mock.results.reduce((sum, { value }) => sum + value.length, 0);
    expect(records).toBeLessThan(25 * all.length);
  });

  it("is not filled by one long decoded value, but by two, and saves the same bytes as for `put`", () => {
    const overlay = new Overlay(tableOf(new Map()));
    const value = ["é".repeat(1_000_000), 1];
    const isFullAfter = (key: string) => {
      overlay.change(
        (state) => putDecoded(state, key, value, 1_000_000),
        () => true,
      );
      return new WriteBackSchedule(150).isFull(overlay.bytes);
    };
    expect(["a", "a", "b"].map(isFullAfter)).toEqual([false, false, true]);
    expect(overlay.reader.get("a")).toBe(value);
    expect(Buffer.compare(overlay.changes.get("a") as Uint8Array, encode(value, "value", 3_000_000))).toBe(0);
    expect(overlay.bytes).toBeGreaterThan(4_000_000);
  });

  it("frees the memory of writes that are undone or saved", () => {
    const content = new Map<string, Uint8Array>();
    const overlay = new Overlay(tableOf(content));
    const write = (isKept: boolean) =>
      overlay.change(
        (state) => {
          state.put("k", "a long enough value");
          state.delete("k");
          state.put("k", "v");
        },
        () => isKept,
      );
    write(false);
    expect(overlay.bytes).toBe(0);
    write(true);
    const { bytes } = overlay;
    expect(bytes).toBeGreaterThan(1);
    write(false);
    expect(overlay.bytes).toBe(bytes);
    flush(overlay, content);
    expect(overlay.bytes).toBe(0);
    expect(overlay.reader.get("k")).toBe("v");
  });

  it("saves the same bytes for `putText` as for `put`", async () => {
    await fc.assert(
      fc.property(fc.oneof(texts, fc.string({ unit: "binary" })), (text) => {
        const [eager, lazy] = [new Overlay(tableOf(new Map())), new Overlay(tableOf(new Map()))];
        eager.change(
          (state) => state.put("k", text),
          () => true,
        );
        lazy.change(
          (state) => putText(state, "k", text),
          () => true,
        );
        expect(lazy.changes).toEqual(eager.changes);
        expect(lazy.bytes).toBe(eager.bytes);
        expect(lazy.reader.get("k")).toBe(text);
      }),
    );
  });

  it("is due for a save after 10,000 keys, however small they are", () => {
    const overlay = new Overlay(tableOf(new Map()));
    overlay.change(
      (state) => {
        for (let key = 0; key < 10_000; key++) state.put(String(key), 0);
      },
      () => true,
    );
    expect(new WriteBackSchedule(150).isFull(overlay.bytes)).toBe(true);
  });

  it.each<[string, (overlay: Overlay) => unknown]>([
    ["a read", (overlay) => overlay.reader.get("k")],
    ["a range", (overlay) => [...overlay.reader.entries()][0]?.[1]],
    [
      "a command",
      (overlay) =>
        overlay.change(
          (state) => state.get("k"),
          () => true,
        ),
    ],
    ["a save", (overlay) => overlay.changes.has("k") && "later"],
    ["a sort", (overlay) => [...overlay.sortedKeys.keys("")].includes("k") && "later"],
  ])("makes deferred writes before %s, unless their command was undone", (_, observe) => {
    for (const isKept of [true, false]) {
      const overlay = new Overlay(tableOf(new Map()));
      overlay.change(
        (state) => defer(state, (later) => later.put("k", "later")),
        () => isKept,
      );
      expect(overlay.bytes).toBe(0);
      expect(observe(overlay) === "later").toBe(isKept);
    }
  });

  it("erases a key without reading the table", () => {
    const table = tableOf(new Map([["k", encode("v", "value", 100)]]));
    const get = vi.spyOn(table, "get");
    const overlay = new Overlay(table);
    const eraseKey = (isKept: boolean) =>
      overlay.change(
        (state) => blindDelete(state, "k"),
        () => isKept,
      );
    eraseKey(false);
    expect([...overlay.reader.entries()]).toEqual([["k", "v"]]);
    eraseKey(true);
    expect([...overlay.reader.entries()]).toEqual([]);
    expect(get).not.toHaveBeenCalled();
  });

  it("keeps values as they were when they were put, and returns copies", () => {
    const overlay = new Overlay(tableOf(new Map()));
    const value = { list: [1] };
    overlay.change(
      (state) => state.put("k", value),
      () => true,
    );
    value.list.push(2);
    const read = overlay.reader.get("k") as typeof value;
    read.list.push(3);
    expect(overlay.reader.get("k")).toEqual({ list: [1] });
  });

  it("an iteration shows entries that are written ahead of it, and none that are removed", () => {
    const overlay = new Overlay(tableOf(new Map()));
    const seen = overlay.change(
      (state) => {
        for (const key of ["a", "b", "c"]) state.put(key, 1);
        const found: string[] = [];
        for (const [key] of state.entries()) {
          found.push(key);
          if (key === "a") state.delete("b");
          if (key === "c") state.put("d", 1);
        }
        return found;
      },
      () => true,
    );
    expect(seen).toEqual(["a", "c", "d"]);
  });

  it.each([false, true])("an iteration of the table sees writes just ahead of it (reverse: %s)", (reverse) => {
    const overlay = new Overlay(tableOf(new Map(["a", "c", "e"].map((key) => [key, encode("old", "value", 100)]))));
    const [first, inserted, last] = reverse ? ["e", "d", "a"] : ["a", "b", "e"];
    const seen = overlay.change(
      (state) =>
        Array.from(state.entries({ reverse }), ([key, value]) => {
          if (key === first) {
            state.put(inserted, "new");
            state.delete("c");
            state.put(last, "new");
          }
          return `${key} ${value}`;
        }),
      () => true,
    );
    expect(seen).toEqual([`${first} old`, `${inserted} new`, `${last} new`]);
  });

  it.each<[string, unknown, unknown, string]>([
    ["a key that is no string", 5, 1, "expected a string, got 5"],
    ["a lone surrogate", "\ud83d", 1, "contains a lone surrogate"],
    ["a key that is too long", "é".repeat(601), 1, "expected at most 1200 bytes, got 1202"],
    ["a value that is undefined", "k", undefined, "undefined cannot be stored; use delete"],
    ["a value that cannot be encoded", "k", () => 1, "a function cannot be encoded"],
  ])("refuses %s", (_, key, value, message) => {
    const overlay = new Overlay(tableOf(new Map()));
    const put = () =>
      overlay.change(
        (state) => state.put(key as string, value),
        () => true,
      );
    expect(put).toThrow(message);
    expect(overlay.changes.size).toBe(0);
  });

  it("accepts keys of the maximum length with any characters", () => {
    const overlay = new Overlay(tableOf(new Map()));
    for (const key of ["k".repeat(1_200), "\ud83d\ude00".repeat(300), "\uffff".repeat(400)]) {
      overlay.change(
        (state) => state.put(key, 1),
        () => true,
      );
    }
    expect([...overlay.reader.entries()]).toHaveLength(3);
  });

  it("refuses writes after the command has ended", () => {
    const overlay = new Overlay(tableOf(new Map()));
    const kept = overlay.change(
      (state) => state,
      () => true,
    );
    expect(() => kept.put("k", 1)).toThrow("written to after apply had returned, at 'k'");
    expect(() => kept.delete("k")).toThrow("written to after");
  });
});

function read(entries: Iterable<readonly [string, unknown]>): [string, unknown][] {
  return Array.from(entries, ([key, value]) => [key, value]);
}

/** Reads no further than the entry at this position. */
function entryAt<Entry>(entries: Iterable<Entry>, position: number): Entry | undefined {
  let at = 0;
  for (const entry of entries) if (at++ === position) return entry;
  return undefined;
}

function sorted(entries: Iterable<[string, unknown]>): [string, unknown][] {
  return [...entries].sort(([left], [right]) => (left < right ? -1 : 1));
}
