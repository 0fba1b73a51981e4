import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { KeyValueMap, type KeyValueMapOptions } from "../../../../src/cluster/kv/map/key-value.ts";
import type {
  KeyValueCommand,
  KeyValuePage,
  KeyValueWrite,
  SetResult,
} from "../../../../src/cluster/kv/map/key-value-types.ts";
import { decode, pack } from "../../../../src/machine/codec/codec.ts";
import { joinRows } from "../../../../src/machine/codec/rows.ts";
import { setEdition } from "../../../../src/machine/release/edition.ts";
import { isSoak } from "../../../built/seed.ts";
import { durableMap, type MapUnderTest } from "../../../machine/fixtures/durable-map.ts";
import { peersMap } from "../../../machine/fixtures/peers-map.ts";

const keys = fc.constantFrom("a", "b", "c", "ab", "é", "__proto__", "a key of more than thirty-one bytes");
const values = fc.oneof(
  fc.constantFrom("", "x", "long text", null, false, 0, 1.5, 10n),
  fc.array(fc.constantFrom("x", 1), { maxLength: 2 }),
  fc.record({ n: fc.constantFrom(1, 2), bytes: fc.uint8Array({ maxLength: 2 }) }, { noNullPrototype: true }),
);
const writes: fc.Arbitrary<KeyValueWrite> = fc.oneof(
  fc.record({
    op: fc.constant("set" as const),
    key: keys,
    value: values,
    // Logs may hold a version that is undefined.
    version: fc.option(fc.nat(3), { nil: undefined }) as fc.Arbitrary<number>,
  }),
  fc.record({ op: fc.constant("put" as const), key: keys, value: values }),
  fc.record({ op: fc.constant("get" as const), key: keys }),
  fc.record({ op: fc.constant("append" as const), key: keys, value: fc.constantFrom("x", "yy") }),
  fc.record({ op: fc.constant("delete" as const), key: keys }),
  fc.record({
    op: fc.constant("cas" as const),
    key: keys,
    expected: fc.option(values, { nil: undefined }),
    value: values,
  }),
);

const commands: fc.Arbitrary<KeyValueCommand> = fc.oneof(
  { weight: 5, arbitrary: writes },
  fc.record({
    op: fc.constant("txn" as const),
    checks: fc.array(fc.record({ key: keys, version: fc.nat(2) }), { maxLength: 1 }),
    commands: fc.array(writes, { maxLength: 4 }),
  }),
);

/** The simplest possible map: a list of pairs, whose values are compared by their bytes. */
class Twin {
  pairs: [string, unknown][] = [];
  versions: Record<string, number> = Object.create(null);
  deleted = 0;

  find(key: string): unknown {
    return this.pairs.find(([other]) => other === key)?.[1];
  }

  set(key: string, value: unknown): void {
    this.pairs = [...this.pairs.filter(([other]) => other !== key), [key, value]];
    this.versions[key] = (this.versions[key] ?? this.deleted) + 1;
  }

  apply(command: KeyValueCommand): unknown {
    if (command.op === "txn") {
      const conflict = command.checks?.find(({ key, version }) => (this.versions[key] ?? 0) !== version);
      if (conflict !== undefined) {
        const { key } = conflict;
        return { ok: false, results: [], conflict: { key, version: this.versions[key] ?? 0 } };
      }
      const [pairs, versions, deleted] = [this.pairs, { ...this.versions }, this.deleted];
      const results = command.commands.map((one) => this.apply(one));
      if (!results.includes("threw")) return { ok: true, results, conflict: undefined };
      this.pairs = pairs;
      this.deleted = deleted;
      this.versions = Object.assign(Object.create(null), versions);
      return "threw";
    }
    if (command.op === "sweep" || command.op === "increment" || command.op === "expire")
      throw new Error("not drawn here");
    const before = this.find(command.key);
    if (command.op === "set") {
      const version = this.versions[command.key] ?? 0;
      if (command.version !== undefined && command.version !== version) return { ok: false, version };
      this.set(command.key, command.value);
      return { ok: true, version: this.versions[command.key] };
    }
    if (command.op === "get") return before;
    if (command.op === "delete") {
      this.pairs = this.pairs.filter(([key]) => key !== command.key);
      this.deleted = Math.max(this.deleted, this.versions[command.key] ?? 0);
      delete this.versions[command.key];
      return before !== undefined;
    }
    if (command.op === "put") {
      this.set(command.key, command.value);
      return before !== undefined;
    }
    if (command.op === "append") {
      if (before !== undefined && typeof before !== "string") return "threw";
      this.set(command.key, (before ?? "") + command.value);
      return ((before ?? "") + command.value).length;
    }
    if (Buffer.compare(pack(before), pack(command.expected)) !== 0) return { swapped: false, value: before };
    this.set(command.key, command.value);
    return { swapped: true, value: undefined };
  }

  sorted(): [string, unknown][] {
    return [...this.pairs].sort(([left], [right]) => (left < right ? -1 : 1));
  }
}

function applied(map: MapUnderTest, command: KeyValueCommand): unknown {
  try {
    return map.apply(decode(pack(command)) as KeyValueCommand);
  } catch {
    return "threw";
  }
}

function contentOf(map: MapUnderTest): [string, unknown][] {
  return (map.query({ op: "keys" }) as string[]).map((key) => [key, map.query({ op: "get", key })]);
}

const KINDS = [
  ["KeyValueMap", (options?: KeyValueMapOptions): MapUnderTest => new KeyValueMap(options)],
  ["KeyValueMap in a peer", peersMap],
  ["DurableKeyValueMap", durableMap],
] as const;

describe.each(KINDS)("%s", (_, make) => {
  function filled(...all: KeyValueCommand[]): MapUnderTest {
    const map = make();
    for (const command of all) map.apply(command);
    return map;
  }

  test("behaves like the simplest possible map, command by command", async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 60 }), (all) => {
        const map = make();
        const twin = new Twin();
        for (const command of all) expect(applied(map, command)).toStrictEqual(twin.apply(command));
        expect(contentOf(map)).toStrictEqual(twin.sorted());
        expect(map.query({ op: "size" })).toBe(twin.pairs.length);
      }),
      { numRuns: isSoak() ? 300 : 100 },
    );
  });

  test("a snapshot has the state at its beginning, even if it is read while later commands run", async () => {
    await fc.assert(
      fc.property(fc.array(commands), fc.array(commands), (before, after) => {
        const map = make();
        for (const command of before) applied(map, command);
        const content = contentOf(map);
        const snapshot = map.snapshot();
        for (const command of after) applied(map, command);
        const restored = filled({ op: "put", key: "old", value: "to be replaced" });
        restored.restore(snapshot);
        expect(contentOf(restored)).toStrictEqual(content);
      }),
      { numRuns: isSoak() ? 100 : 40 },
    );
  });

  test("a restored map behaves like the original", async () => {
    await fc.assert(
      fc.property(fc.array(commands), fc.array(commands), (before, after) => {
        const map = make();
        for (const command of before) applied(map, command);
        const restored = make();
        restored.restore(map.snapshot());
        const again = make();
        again.restore(restored.snapshot());
        const results = after.map((command) => applied(map, command));
        const entries = map.query({ op: "scan" });
        for (const other of [restored, again]) {
          expect(after.map((command) => applied(other, command))).toStrictEqual(results);
          expect(other.query({ op: "scan" })).toStrictEqual(entries);
          expect(other.query({ op: "digest" })).toBe(map.query({ op: "digest" }));
          expect(Buffer.concat([...other.snapshot()])).toStrictEqual(Buffer.concat([...map.snapshot()]));
          for (const key of ["a", "é", "__proto__"]) {
            expect(other.query({ op: "entry", key })).toStrictEqual(map.query({ op: "entry", key }));
          }
        }
      }),
      { numRuns: isSoak() ? 100 : 40 },
    );
  });

  test("a snapshot can be restored from other chunks than it was written in", () => {
    const map = make();
    for (let at = 0; at < 3_000; at++) map.apply({ op: "put", key: `k${at}`, value: "v".repeat(100) });
    const chunks = [...map.snapshot()];
    expect(chunks.length).toBeGreaterThan(3);
    const whole = Buffer.concat(chunks);
    const restored = make();
    restored.restore(
      (function* cut() {
        for (let at = 0; at < whole.length; at += 999) yield whole.subarray(at, at + 999);
      })(),
    );
    expect(restored.query({ op: "digest" })).toBe(map.query({ op: "digest" }));
  });

  test.each<[string, (whole: Uint8Array) => Uint8Array]>([
    ["is empty", () => new Uint8Array()],
    ["ends within a row", (whole) => whole.subarray(0, -1)],
    ["lacks its last row", (whole) => whole.subarray(0, -(4 + pack(["b", 1, 2]).byteLength))],
  ])("restoring from a snapshot that %s throws and changes nothing", (_, damage) => {
    const source = filled({ op: "put", key: "a", value: 1 }, { op: "put", key: "b", value: 2 });
    const map = filled({ op: "put", key: "kept", value: true });
    expect(() => map.restore([damage(Buffer.concat([...source.snapshot()]))])).toThrow(/ends? /);
    expect(contentOf(map)).toEqual([["kept", true]]);
  });

  test("a snapshot can be restored step by step between commands, and replaces their effects only at its end", async () => {
    await fc.assert(
      fc.property(fc.array(commands), fc.array(commands), fc.integer({ min: 1, max: 99 }), (there, own, size) => {
        const source = new KeyValueMap();
        for (const command of there) applied(source, command);
        const whole = Buffer.concat([...source.snapshot()]);
        const [map, undisturbed] = [new KeyValueMap(), new KeyValueMap()];
        const restoration = map.beginRestore();
        const left = [...own];
        for (let at = 0; at < whole.length; at += size) {
          restoration.add(whole.subarray(at, at + size));
          const command = left.shift();
          if (command !== undefined) expect(applied(map, command)).toStrictEqual(applied(undisturbed, command));
        }
        expect(contentOf(map)).toStrictEqual(contentOf(undisturbed));
        restoration.finish();
        expect(Buffer.concat([...map.snapshot()])).toStrictEqual(whole);
        for (const command of own) expect(applied(map, command)).toStrictEqual(applied(source, command));
      }),
    );
  });

  test("the digest depends on the content only, not on the commands that made it", () => {
    const one = filled(
      { op: "put", key: "a", value: 1 },
      { op: "put", key: "b", value: "first" },
      { op: "put", key: "b", value: { n: [1] } },
    );
    const other = filled(
      { op: "put", key: "b", value: 0 },
      { op: "put", key: "a", value: 1 },
      { op: "cas", key: "b", expected: 0, value: { n: [1] } },
    );
    expect(other.query({ op: "digest" })).toBe(one.query({ op: "digest" }));
    other.apply({ op: "append", key: "c", value: "x" });
    expect(other.query({ op: "digest" })).not.toBe(one.query({ op: "digest" }));
  });

  test("keys can be queried by prefix", () => {
    const map = filled(
      { op: "put", key: "user/2", value: 1 },
      { op: "put", key: "item/1", value: 1 },
      { op: "put", key: "user/1", value: 1 },
    );
    expect(map.query({ op: "keys", prefix: "user/" })).toEqual(["user/1", "user/2"]);
  });

  test.each<[unknown, string]>([
    [undefined, "expected a command, got undefined"],
    [null, "expected a command, got null"],
    ["put", "expected a command, got 'put'"],
    [
      { op: "remove", key: "k" },
      "op: expected put, set, get, append, increment, expire, delete, cas, txn or sweep, got 'remove'",
    ],
    [{ op: "put", value: 1 }, "put: key: expected a string of at least one character, got undefined"],
    [{ op: "get", key: "" }, "get: key: expected a string of at least one character, got ''"],
    [{ op: "put", key: "k" }, "put: value: expected anything but undefined, which means absent"],
    [{ op: "append", key: "k", value: 5 }, "append: value: expected a string, got 5"],
    [{ op: "append", key: "list", value: "x" }, "append: 'list' does not hold a string but [ 1 ]"],
    [{ op: "cas", key: "k", value: 1 }, "cas: expected: not given; give undefined for an absent key"],
    [{ op: "cas", key: "k", expected: "v" }, "cas: value: expected anything but undefined, which means absent"],
  ])("the bad command %o throws and changes nothing", (command, message) => {
    const map = filled({ op: "put", key: "k", value: "v" }, { op: "put", key: "list", value: [1] });
    const digest = map.query({ op: "digest" });
    expect(() => map.apply(command as KeyValueCommand)).toThrow(new Error(message));
    expect(map.query({ op: "digest" })).toBe(digest);
  });

  test("bad queries throw", () => {
    const map = make();
    expect(() => map.query(undefined as never)).toThrow("expected a query, got undefined");
    expect(() => map.query({ op: "count" } as never)).toThrow(
      "op: expected get, entry, keys, scan, changes, size or digest, got 'count'",
    );
    expect(() => map.query({ op: "get" } as never)).toThrow("get: key: expected a string");
    expect(() => map.query({ op: "keys", prefix: 5 } as never)).toThrow("keys: prefix: expected a string, got 5");
    expect(() => map.query({ op: "scan", to: null } as never)).toThrow("scan: to: expected a string, got null");
    expect(() => map.query({ op: "changes", after: 0, prefix: [] } as never)).toThrow("changes: prefix: expected");
  });

  test("a version counts the writes of a key, and a set of another version changes nothing", () => {
    const map = make();
    expect(map.apply({ op: "set", key: "k", value: "a", version: 1 })).toEqual({ ok: false, version: 0 });
    expect(map.apply({ op: "set", key: "k", value: "a", version: 0 })).toEqual({ ok: true, version: 1 });
    expect(map.apply({ op: "set", key: "k", value: "b", version: 0 })).toEqual({ ok: false, version: 1 });
    expect(map.apply({ op: "append", key: "k", value: "b" })).toBe(2);
    expect(map.query({ op: "entry", key: "k" })).toEqual({ key: "k", value: "ab", version: 2 });
    expect(map.apply({ op: "delete", key: "k" })).toBe(true);
    expect(map.query({ op: "entry", key: "k" })).toBeUndefined();
  });

  test("a restored map goes on with versions where the other was", () => {
    const map = filled({ op: "put", key: "k", value: 1 }, { op: "put", key: "k", value: 2 });
    const restored = make();
    restored.restore(map.snapshot());
    expect(restored.query({ op: "entry", key: "k" })).toEqual({ key: "k", value: 2, version: 2 });
  });

  test("a restored map begins a deleted key above its last version", () => {
    const put = { op: "put", key: "k", value: 1 } as const;
    const restored = make();
    restored.restore(filled(put, put, { op: "delete", key: "k" }).snapshot());
    expect(restored.apply(put)).toBe(false);
    expect(restored.query({ op: "entry", key: "k" })).toMatchObject({ version: 3 });
  });

  test("a transaction that returns more than 16 MiB changes nothing, unless that is one value", () => {
    const map = filled(
      { op: "put", key: "text", value: "x".repeat(1_000_000) },
      { op: "put", key: "objects", value: Array.from({ length: 100_000 }, () => ({})) },
      { op: "put", key: "huge", value: new Uint8Array(17 << 20) },
    );
    const txn = (count: number, read: KeyValueWrite) =>
      map.apply({ op: "txn", commands: [{ op: "append", key: "log", value: "x" }, ...Array(count).fill(read)] });
    expect(txn(16, { op: "get", key: "text" })).toMatchObject({ ok: true });
    expect(txn(1, { op: "get", key: "huge" })).toMatchObject({ ok: true });
    expect(() => txn(400, { op: "get", key: "text" })).toThrow("the first 17 values");
    expect(() => txn(400, { op: "cas", key: "text", expected: 1, value: 2 })).toThrow("the first 17 values");
    expect(() => txn(400, { op: "get", key: "objects" })).toThrow("the first 3 values");
    expect(map.query({ op: "get", key: "log" })).toBe("xx");
  });

  test("commands of the first edition keep their meaning, and later ones repeat none of their versions", () => {
    const set = { op: "set", key: "k", value: "x".repeat(1_000_000) } as const;
    const map = make();
    onTestFinished(() => setEdition());
    setEdition(0);
    for (const command of [set, set, { op: "delete", key: "k" } as const]) map.apply(command);
    expect(map.apply(set)).toEqual({ ok: true, version: 1 });
    expect(map.apply({ op: "txn", commands: Array(20).fill({ op: "get", key: "k" }) })).toMatchObject({ ok: true });
    map.apply({ op: "delete", key: "k" });
    setEdition();
    expect((map.apply(set) as SetResult).version).toBeGreaterThan(2);
  });

  test("the pages of a scan return every key once, also after keys were deleted", async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.string({ minLength: 1, maxLength: 3 })), fc.nat(4), (all, extra) => {
        const map = filled(...all.map((key) => ({ op: "put", key, value: key }) as const));
        const found: string[] = [];
        for (let from: string | undefined = ""; from !== undefined;) {
          const page = map.query({ op: "scan", from, pageSize: 1 + extra }) as KeyValuePage;
          found.push(...page.entries.map(({ key }) => key));
          from = page.next;
        }
        expect(found).toEqual([...all].sort());
        for (const key of all.slice(0, extra)) map.apply({ op: "delete", key });
        expect(map.query({ op: "keys" })).toEqual(all.slice(extra).sort());
      }),
    );
  });

  test("a scan stays within its prefix and bounds, and refuses a limit and empty pages", () => {
    const map = filled(...["a", "b/1", "b/2", "b/3", "c"].map((key) => ({ op: "put", key, value: 1 }) as const));
    const keysOf = (range: object) =>
      (map.query({ op: "scan", ...range }) as KeyValuePage).entries.map(({ key }) => key);
    expect(keysOf({ prefix: "b/" })).toEqual(["b/1", "b/2", "b/3"]);
    expect(keysOf({ prefix: "b/", from: "b/2" })).toEqual(["b/2", "b/3"]);
    expect(keysOf({ from: "b/3", to: "c" })).toEqual(["b/3"]);
    expect(() => keysOf({ pageSize: 0 })).toThrow("scan: pageSize: expected an integer from 1 to 1000, got 0");
    expect(() => keysOf({ limit: 3 })).toThrow("write pageSize");
  });

  test("a scan within a command of the first edition keeps its limit", () => {
    const map = filled(...["a", "b", "c"].map((key) => ({ op: "put", key, value: 1 }) as const));
    onTestFinished(() => setEdition());
    setEdition(0);
    for (const range of [{ limit: 2 }, { pageSize: 2 }]) {
      expect(map.query({ op: "scan", ...range })).toMatchObject({ next: "c" });
    }
  });

  test("a page ends early if its values are large", () => {
    const map = filled(
      ...Array.from({ length: 5 }, (_, at) => ({ op: "put", key: `k${at}`, value: "v".repeat(600_000) }) as const),
    );
    expect(map.query({ op: "scan" })).toMatchObject({ entries: [{ key: "k0" }, { key: "k1" }], next: "k2" });
  });

  test("keys and strings have maximum lengths", () => {
    const map = make();
    const longest = "é".repeat(512);
    expect(map.apply({ op: "put", key: longest, value: 1 })).toBe(false);
    expect(() => map.apply({ op: "put", key: `${longest}x`, value: 1 })).toThrow("key: expected at most 1024 bytes");
    map.apply({ op: "put", key: "k", value: "v".repeat(16 << 20) });
    expect(() => map.apply({ op: "append", key: "k", value: "v" })).toThrow("would hold more than 16777216 characters");
  });

  test("returns the changes after an index, each key once for each transaction", () => {
    const map = make();
    map.apply({ op: "put", key: "a", value: 1 }, { index: 5 });
    map.apply(
      {
        op: "txn",
        commands: [
          { op: "put", key: "b", value: 1 },
          { op: "append", key: "c", value: "x" },
        ],
      },
      { index: 7 },
    );
    map.apply({ op: "delete", key: "a" }, { index: 8 });
    const b = { index: 7, key: "b", value: 1, version: 1 };
    const gone = { index: 8, key: "a", value: undefined, version: 0 };
    const all = [b, { index: 7, key: "c", value: "x", version: 1 }, gone];
    expect(map.query({ op: "changes", after: 5 })).toEqual({ changes: all, firstIndex: 1, upTo: undefined });
    expect(map.query({ op: "changes", after: 0, key: "b" })).toMatchObject({ changes: [b] });
    expect(map.query({ op: "changes", after: 7, prefix: "" })).toMatchObject({ changes: [gone] });
  });

  test("returns no change for a key that one transaction created and deleted", () => {
    const map = make();
    const come = { op: "put", key: "k", value: 1 } as const;
    const go = { op: "delete", key: "k" } as const;
    map.apply({ op: "txn", commands: [come, go] }, { index: 5 });
    expect(map.query({ op: "changes", after: 0 })).toMatchObject({ changes: [] });
    map.apply({ op: "txn", commands: [come, go, come] }, { index: 6 });
    map.apply({ op: "txn", commands: [come, go] }, { index: 7 });
    expect(map.query({ op: "changes", after: 0 })).toMatchObject({ changes: [{ version: 3 }, { version: 0 }] });
  });

  test("keeps a limited number of changes, and reports the first index from which it has all of them", () => {
    const map = make({ maxChanges: 3 });
    for (let index = 1; index <= 20; index++) map.apply({ op: "put", key: "k", value: index }, { index });
    expect(map.query({ op: "changes", after: 16 })).toEqual({ changes: [], firstIndex: 18, upTo: undefined });
    const changes = [18, 19, 20].map((index) => ({ index, key: "k", value: index, version: index }));
    expect(map.query({ op: "changes", after: 17 })).toEqual({ changes, firstIndex: 18, upTo: undefined });
  });

  test.each([
    [{}, 8],
    [{ maxHistoryBytes: 2 ** 20 }, 1],
    [{ maxHistoryBytes: 32 * 2 ** 20 }, 32],
  ])("with %o, the history takes about %i MiB, also after a restore", (options, mebibytes) => {
    const map = make(options);
    const value = new Uint8Array(2 ** 18);
    for (const last of [150, 300]) {
      for (let index = last - 149; index <= last; index++) map.apply({ op: "put", key: "k", value }, { index });
      // The oldest and the latest entry do not count, and the overhead of the others displaces one.
      expect(map.query({ op: "changes", after: 0 })).toMatchObject({ firstIndex: last - 4 * mebibytes });
      map.restore([...map.snapshot()]);
    }
  });

  test.each([-1, 1.5, "64MB"])("refuses a maxHistoryBytes of %s", (maxHistoryBytes) => {
    expect(() => make({ maxHistoryBytes } as never)).toThrow(
      "maxHistoryBytes: expected a whole number, 0 or more, got",
    );
  });

  test("a restored map reports that it has no changes from before its snapshot", () => {
    const map = make();
    map.apply({ op: "put", key: "k", value: 1 }, { index: 9 });
    const restored = make();
    restored.restore(map.snapshot());
    expect(restored.query({ op: "changes", after: 8 })).toEqual({ changes: [], firstIndex: 10, upTo: undefined });
    expect(restored.query({ op: "changes", after: 9 })).toEqual({ changes: [], firstIndex: 10, upTo: undefined });
  });
});

test("a snapshot of format 3 gives the state that a replay of its commands gives", () => {
  const [replayed, restored] = [peersMap(), peersMap()];
  onTestFinished(() => setEdition());
  setEdition(0);
  replayed.apply({ op: "put", key: "gone", value: 1 }, { index: 3 });
  replayed.apply({ op: "delete", key: "gone" }, { index: 4 });
  replayed.apply({ op: "put", key: "k", value: "v" }, { index: 7 });
  setEdition();
  restored.restore(joinRows([pack([1, 7, 3]), pack(["k", 1, "v"])]));
  expect(Buffer.concat([...restored.snapshot()])).toEqual(Buffer.concat([...replayed.snapshot()]));
});

test("a command of the first edition may create a map with an unknown option", () => {
  const options = { maxChanges: 10, tenant: "a" };
  expect(() => new KeyValueMap(options)).toThrow("tenant: no such option");
  onTestFinished(() => setEdition());
  setEdition(0);
  expect(new KeyValueMap(options).query({ op: "size" })).toBe(0);
});

test("a snapshot of an earlier format is refused, and changes nothing", () => {
  const map = peersMap();
  map.apply({ op: "put", key: "kept", value: true });
  for (const head of [2, [2, 7]]) {
    const rows = [pack(head), pack(["a", 1, 1]), pack(["b", 2, 1])];
    expect(() => map.restore(joinRows(rows))).toThrow("a snapshot of the map of format undefined, expected 3");
  }
  expect(contentOf(map)).toEqual([["kept", true]]);
});
