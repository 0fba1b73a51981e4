import * as fc from "fast-check";
import { expect, test } from "vitest";
import { blindDelete, defer, insert, putText } from "../../../../src/machine/built-in-writer.ts";
import { Overlay } from "../../../../src/machine/overlay.ts";
import type { StateWriter } from "../../../../src/machine/state-machine.ts";
import { VERSION } from "../../../../src/services/object/store/keys.ts";
import { Snapshots } from "../../../../src/services/object/store/snapshots.ts";
import { PackedTable } from "../../../../src/storage/packed-table.ts";

function start() {
  const [overlay, snapshots] = [new Overlay(new PackedTable()), new Snapshots()];
  const { reader } = overlay;
  const apply = (write: (state: StateWriter) => void, version?: string, time = 0, isKept = true) =>
    overlay.change(
      (state) => {
        const writer = snapshots.writerFor(state, time);
        if (version !== undefined) writer.put(VERSION, version);
        write(writer);
      },
      () => isKept,
    );
  apply(() => {}, "first");
  return { reader, snapshots, apply, isHeld: (version: string) => snapshots.at(version, reader) !== reader };
}

const WRITES = {
  put: (state, key, value) => state.put(key, [value]),
  putText: (state, key, value) => putText(state, key, value),
  insert: (state, key, value) => state.get(key) === undefined && insert(state, key, value),
  delete: (state, key) => state.delete(key),
  erase: (state, key) => blindDelete(state, key),
} satisfies Record<string, (state: StateWriter, key: string, value: string) => unknown>;

const keys = fc.constantFrom("", "a", "aa", "ab", "a\uffff", "b", "b\0", "\ud83d\ude00");
const commands = fc.record({
  writes: fc.array(fc.tuple(fc.constantFrom(...Object.values(WRITES)), keys, fc.string()), { maxLength: 4 }),
  deferred: fc.option(keys),
  isCommit: fc.boolean(),
  isKept: fc.boolean(),
  holder: fc.option(fc.constantFrom("one", "other")),
});
const ranges = fc.record({ prefix: keys, from: keys, to: keys, reverse: fc.boolean() }, { requiredKeys: [] });

test("a snapshot is the last state that had its version", async () => {
  await fc.assert(
    fc.property(fc.array(commands, { maxLength: 20 }), ranges, (all, range) => {
      const { reader, snapshots, apply } = start();
      const contentOf = (state = reader) => [[...state.entries(range)], [...state.entries()], state.get("a")];
      const [contents, held] = [new Map<unknown, unknown>(), new Map<string, string>()];
      for (const [at, { writes, deferred, isCommit, isKept, holder }] of all.entries()) {
        contents.set(reader.get(VERSION), contentOf());
        if (holder !== null) {
          snapshots.hold(holder, reader);
          held.set(holder, reader.get(VERSION) as string);
        }
        const write = (state: StateWriter) => {
          for (const [change, key, value] of writes) change(state, key, value);
          if (deferred !== null) defer(state, (later) => later.put(deferred, at));
        };
        apply(write, isCommit ? `${at}` : undefined, 0, isKept);
        contents.set(reader.get(VERSION), contentOf());
        for (const version of held.values())
          expect(contentOf(snapshots.at(version, reader))).toEqual(contents.get(version));
      }
    }),
  );
});

test("a snapshot is dropped when it is no longer read, replaced, or too large", () => {
  const { reader, snapshots, apply, isHeld } = start();
  snapshots.hold("reader", reader);
  for (const time of [0, 60_000]) {
    apply(() => {}, `at ${time}`, time);
    expect(isHeld("first")).toBe(true);
  }
  for (const time of [60_001, 120_000]) apply(() => {}, `at ${time}`, time);
  expect(isHeld("first")).toBe(false);

  snapshots.hold("reader", reader);
  apply((state) => putText(state, "large", "x".repeat(33 << 20)), "large");
  expect(isHeld("at 120000")).toBe(true);
  snapshots.hold("reader", reader);
  apply(() => {}, "next");
  expect([isHeld("at 120000"), isHeld("large")]).toEqual([false, true]);
  apply((state) => blindDelete(state, "large"), "last");
  expect(isHeld("large")).toBe(false);
});
