import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import DurableKeyValueMap from "../../../../src/cluster/kv/map/durable-key-value.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type {
  KeyValueChanges,
  KeyValueCommand,
  KeyValueEntry,
  KeyValuePage,
  KeyValueQuery,
  KeyValueWrite,
} from "../../../../src/cluster/kv/map/key-value-types.ts";
import { runAsCommand } from "../../../../src/machine/clock/command-clock.ts";
import { decode, pack } from "../../../../src/machine/codec/codec.ts";
import { Overlay } from "../../../../src/machine/overlay.ts";
import { setEdition } from "../../../../src/machine/release/edition.ts";

interface Subject {
  apply(command: KeyValueCommand, time: number): unknown;
  query<Answer>(query: KeyValueQuery): Answer;
}

/**
 * @param restores whether each command runs on a new instance that has restored a snapshot.
 * @param decodes whether `applyEncoded` is never called.
 */
function inMemory({ restores = false, decodes = false } = {}): Subject & { snapshot(): Uint8Array[] } {
  let [map, index] = [new KeyValueMap(), 0];
  const snapshot = () => Array.from(map.snapshot(), (chunk) => new Uint8Array(chunk));
  return {
    apply(command, time) {
      if (restores) {
        const chunks = snapshot();
        map = new KeyValueMap();
        map.restore(chunks);
      }
      const [bytes, context] = [pack(command), { index: ++index, time }];
      const result = decodes ? undefined : map.applyEncoded(bytes, 0, bytes.length, context);
      return result ?? map.apply(decode(bytes) as KeyValueCommand, context);
    },
    snapshot,
    query: <Answer>(query: KeyValueQuery) => map.query(query) as Answer,
  };
}

function durable(): Subject {
  const overlay = new Overlay({ get: () => undefined, page: () => [] });
  const map = new DurableKeyValueMap();
  let index = 0;
  const run = <Result>(call: Parameters<typeof overlay.change<Result>>[0]) => overlay.change(call, () => true);
  return {
    apply: (command, time) => run((state) => map.apply(command, { index: ++index, time }, state)),
    query: <Answer>(query: KeyValueQuery) => run((state) => map.query(query, state)) as Answer,
  };
}

/** The manual's rules without versions, in a map that drops each key at its deadline. */
class Oracle {
  entries = new Map<string, { value: unknown; expiresAt: number | undefined }>();

  /** @returns false if the command must throw, and then changes nothing. */
  apply(command: KeyValueCommand, time: number): boolean {
    const entries = new Map([...this.entries].filter(([, { expiresAt = Infinity }]) => expiresAt > time));
    const writes = command.op === "txn" ? command.commands : command.op === "sweep" ? [] : [command];
    if (!writes.every((write) => this.#write(entries, write, time))) return false;
    this.entries = entries;
    return true;
  }

  #write(entries: Oracle["entries"], write: KeyValueWrite, time: number): boolean {
    const before = entries.get(write.key);
    const asked = "ttlMs" in write && write.ttlMs ? time + write.ttlMs : undefined;
    const kept = before === undefined ? asked : before.expiresAt;
    const put = (value: unknown, expiresAt: number | undefined) => !!entries.set(write.key, { value, expiresAt });
    const { value } = before ?? {};
    switch (write.op) {
      case "put":
      case "set":
        return put(write.value, asked);
      case "cas":
        return value !== write.expected || put(write.value, asked);
      case "append":
        return typeof (value ?? "") === "string" && put(`${value ?? ""}${write.value}`, kept);
      case "increment":
        return typeof (value ?? 0) === "number" && put(Number(value ?? 0) + write.by, kept);
      case "expire":
        return before === undefined || put(value, asked);
      default:
        if (write.op === "delete") entries.delete(write.key);
        return true;
    }
  }
}

const key = fc.constantFrom(..."abcdefghé");
const ttlMs = fc.integer({ min: 1, max: 30 });
const value = fc.constantFrom<unknown>(1, 2, "x", { a: [1] });
const timed = <Fields extends object>(fields: Fields) =>
  fc.oneof(fc.record({ ...fields }), { arbitrary: fc.record({ ...fields, ttlMs }), weight: 3 });
const write = fc.oneof(
  timed({ op: fc.constantFrom("put", "set"), key, value }),
  timed({ op: fc.constant("cas"), key, expected: fc.constantFrom(undefined, 1), value }),
  timed({ op: fc.constant("append"), key, value: fc.constant("y") }),
  timed({ op: fc.constant("increment"), key, by: fc.integer({ min: -2, max: 2 }) }),
  fc.record({ op: fc.constant("expire"), key, ttlMs: fc.option(ttlMs) }),
  fc.record({ op: fc.constantFrom("get", "delete"), key }),
);
const command = fc.oneof(
  { arbitrary: write, weight: 8 },
  { arbitrary: fc.record({ op: fc.constant("txn"), commands: fc.array(write, { maxLength: 9 }) }), weight: 3 },
  fc.constant({ op: "sweep" }),
) as fc.Arbitrary<KeyValueCommand>;
const steps = fc.array(fc.tuple(command, fc.constantFrom(0, 0, 0, 1, 5, 40)), { maxLength: 50, size: "max" });

function outcomeOf(subject: Subject, ...call: Parameters<Subject["apply"]>) {
  try {
    return { result: subject.apply(...call) };
  } catch {
    return "threw";
  }
}

test("all maps follow the rules of deadlines, agree with each other, and repeat no version", async () => {
  const property = fc.property(steps, (drawn) => {
    const [oracle, subjects] = [new Oracle(), [inMemory(), inMemory({ restores: true }), durable()]];
    let time = 1_000;
    for (const [one, elapsedMs] of drawn) {
      time += elapsedMs;
      const outcomes = subjects.map((subject) => outcomeOf(subject, one, time));
      expect(outcomes[0] !== "threw").toBe(oracle.apply(one, time));
      const pages = subjects.map((subject) => subject.query<KeyValuePage>({ op: "scan" }).entries);
      const seen = pages[0]?.map((entry) => [entry.key, { value: entry.value, expiresAt: entry.expiresAt }] as const);
      expect(new Map(seen)).toEqual(oracle.entries);
      for (const [at, subject] of subjects.entries()) {
        expect([outcomes[at], pages[at]]).toEqual([outcomes[0], pages[0]]);
        expect(subject.query({ op: "size" })).toBe(oracle.entries.size);
      }
    }
    const [memory, , stored] = subjects as [Subject, Subject, Subject];
    for (const subject of [memory, stored]) subject.apply({ op: "sweep" }, time);
    const [{ changes }, other] = [memory, stored].map((one) => one.query({ op: "changes", after: 0 })) as [
      KeyValueChanges,
      KeyValueChanges,
    ];
    expect(other.changes).toEqual(changes);
    const [watched, highest] = [new Set<string>(), new Map<string, number>()];
    for (const change of changes) {
      // Each deletion is that of a key which the watch knows.
      if (change.version === 0) expect(watched.delete(change.key)).toBe(true);
      else {
        expect(change.version).toBeGreaterThan(highest.get(change.key) ?? 0);
        highest.set(change.key, change.version);
        watched.add(change.key);
      }
    }
    oracle.apply({ op: "sweep" }, time);
    expect(watched).toEqual(new Set(oracle.entries.keys()));
  });
  await fc.assert(property, { numRuns: 150 });
});

test("the map in memory has the same state whether it is given its commands as bytes or decoded", () => {
  onTestFinished(() => setEdition());
  const put = fc.record(
    {
      op: fc.constantFrom("put", "set"),
      key,
      value: fc.constantFrom<unknown>("x".repeat(200), 2 ** 40, [new Date(1e12), { a: Uint8Array.of(1) }, undefined]),
      ttlMs: fc.oneof(ttlMs, fc.constantFrom(0.5, 200, 70_000, 2 ** 33, 0, null)),
    },
    { requiredKeys: ["op", "key", "value"] },
  ) as fc.Arbitrary<KeyValueCommand>;
  const step = fc.record({
    one: fc.oneof(put, command),
    elapsedMs: fc.constantFrom(0, 0, 0.25, 5, 40, -20),
    edition: fc.constantFrom(undefined, undefined, undefined, 1, 2),
  });
  // These times give deadlines in each encoding of a number.
  const starts = fc.constantFrom(100, 65_500, 2 ** 32 - 50, 1.8e12);
  const property = fc.property(starts, fc.array(step, { maxLength: 50, size: "max" }), (start, drawn) => {
    const [decoded, encoded, restored] = [inMemory({ decodes: true }), inMemory(), inMemory({ restores: true })];
    let time = start;
    for (const { one, elapsedMs, edition } of drawn) {
      time += elapsedMs;
      setEdition(edition);
      const [expected, ...others] = [decoded, encoded, restored].map((map) => ({
        outcome: outcomeOf(map, one, time),
        page: map.query({ op: "scan" }),
        digest: map.query({ op: "digest" }),
        snapshot: Buffer.concat(map.snapshot()).toString("hex"),
      }));
      expect(others).toStrictEqual([expected, expected]);
    }
    expect(encoded.query({ op: "changes", after: 0 })).toEqual(decoded.query({ op: "changes", after: 0 }));
  });
  fc.assert(property, { numRuns: 150 });
});

test.each([
  ["a put", {}, 100],
  ["a put while another key is due", {}, 200],
  ["a restore", { restores: true }, 100],
])("the map in memory keeps a value with a deadline as bytes after %s", (_, options, time) => {
  const map = inMemory(options);
  map.apply({ op: "put", key: "other", value: 1, ttlMs: 10 }, 100);
  map.apply({ op: "put", key: "k", value: { a: [1] }, ttlMs: 10 }, time);
  map.apply({ op: "sweep" }, time);
  // Bytes are decoded anew for each read.
  const [first, second] = [map.query({ op: "get", key: "k" }), map.query({ op: "get", key: "k" })];
  expect(first).toEqual({ a: [1] });
  expect(second).not.toBe(first);
});

describe.each([
  ["in memory", inMemory],
  ["durable", durable],
])("the map %s", (_, create) => {
  const entryAt = (map: Subject, at: string) => map.query<KeyValueEntry | undefined>({ op: "entry", key: at });
  const changesOf = (map: Subject, after: number) => map.query<KeyValueChanges>({ op: "changes", after });

  test("shows a watch the expiry of a key before the write that creates it again, and no renewal", () => {
    const map = create();
    map.apply({ op: "put", key: "k", value: 1, ttlMs: 10 }, 100);
    expect(map.apply({ op: "expire", key: "k", ttlMs: 20, version: 2 }, 100)).toBe(false);
    expect(map.apply({ op: "expire", key: "k", ttlMs: 20, version: 1 }, 100)).toBe(true);
    expect(entryAt(map, "k")).toEqual({ key: "k", value: 1, version: 1, expiresAt: 120 });
    expect(map.apply({ op: "set", key: "k", value: 2, version: 0 }, 120)).toEqual({ ok: true, version: 2 });
    expect(changesOf(map, 1).changes.map(({ version }) => version)).toEqual([0, 2]);
  });

  test("hides all keys that are due at once, and removes them faster than writes add others", () => {
    const map = create();
    for (let at = 0; at < 300; at++) map.apply({ op: "put", key: `k${at}`, value: at, ttlMs: 10 }, 100);
    map.apply({ op: "get", key: "other" }, 110);
    expect([map.query({ op: "keys" }), changesOf(map, 300).changes.length]).toEqual([[], 2]);
    // A time that has gone back brings no key back.
    expect(map.apply({ op: "get", key: "k99" }, 100)).toBeUndefined();
    for (let at = 0; at < 100; at++) map.apply({ op: "put", key: "other", value: at }, 111 + at);
    expect(changesOf(map, 300).changes.filter(({ version }) => version === 0)).toHaveLength(300);
    expect(changesOf(map, 300).firstDeadline).toBeUndefined();
  });

  test("lets the later commands of an instant remove one due key for each deadline that they write", () => {
    const map = create();
    for (let at = 0; at < 20; at++) map.apply({ op: "put", key: `k${at}`, value: at, ttlMs: 10 }, 100);
    const plain = { op: "put", key: "other", value: 1 } as const;
    const timed = { ...plain, ttlMs: 1_000 };
    const txn = { op: "txn", commands: [timed, { ...timed, key: "second" }, { ...plain, key: "third" }] } as const;
    const commands = [plain, plain, timed, txn, plain];
    const removed = commands.map((one) => {
      map.apply(one, 110);
      return changesOf(map, 20).changes.filter(({ version }) => version === 0).length;
    });
    expect(removed).toEqual([3, 3, 4, 6, 6]);
    expect(map.query({ op: "keys" })).toEqual(["other", "second", "third"]);
  });

  test("gives the keys that 0.4.0 has created in a backlog their old versions", () => {
    const map = create();
    onTestFinished(() => setEdition());
    setEdition(2);
    for (let at = 0; at < 9; at++) {
      for (let times = 0; times <= at; times++) map.apply({ op: "put", key: `k${at}`, value: 1, ttlMs: 10 }, 100);
    }
    const results = [..."abcd"].map((created) => map.apply({ op: "set", key: created, value: 1 }, 110));
    // These are the results of c759841a.
    expect(results).toEqual([1, 4, 7, 10].map((version) => ({ ok: true, version })));
  });

  test("ends a page after 1,000 hidden keys or with its range, but not within a command", () => {
    const map = create();
    const keys = Array.from({ length: 1_500 }, (_, at) => `k${1_000 + at}`);
    map.apply({ op: "txn", commands: keys.map((due) => ({ op: "put", key: due, value: 1, ttlMs: 10 })) }, 100);
    map.apply({ op: "put", key: "z", value: 1 }, 100);
    map.apply({ op: "sweep" }, 110);
    const last = { entries: [entryAt(map, "z")], next: undefined };
    expect(map.query({ op: "scan" })).toEqual({ entries: [], next: keys[1_256] });
    expect(map.query({ op: "scan", from: keys[1_256] })).toEqual(last);
    for (const range of [{ prefix: "a" }, { to: "b" }]) {
      expect(map.query({ op: "scan", ...range })).toEqual({ entries: [], next: undefined });
    }
    expect(runAsCommand({ index: 4, time: 110 }, () => map.query({ op: "scan" }))).toEqual(last);
    expect(map.query({ op: "size" })).toBe(1);
  });

  test("repeats no version of a key that a transaction deletes after it has met a due key", () => {
    const map = create();
    for (const due of "abcdefghzzzzz") map.apply({ op: "put", key: due, value: 1, ttlMs: 10 }, 100);
    for (const value of [1, 2, 3]) map.apply({ op: "put", key: "k", value }, 100);
    map.apply({ op: "txn", commands: [{ op: "delete", key: "k" }], checks: [{ key: "z", version: 0 }] }, 110);
    map.apply({ op: "put", key: "k", value: 4 }, 110);
    expect(entryAt(map, "k")?.version).toBeGreaterThan(3);
  });

  test("refuses an increment of or beyond a safe integer, and changes nothing", () => {
    const map = create();
    for (const held of [null, 1.5, "1", 1n, Number.MAX_SAFE_INTEGER]) {
      map.apply({ op: "put", key: "k", value: held }, 0);
      expect(() => map.apply({ op: "increment", key: "k", by: 1 }, 0)).toThrow("safe integer");
      expect(entryAt(map, "k")?.value).toBe(held);
    }
  });

  test("gives the commands that 0.3.0 has logged their old meaning", () => {
    const map = create();
    onTestFinished(() => setEdition());
    setEdition(1);
    map.apply({ op: "put", key: "k", value: 1, ttlMs: 10 }, 0);
    expect(entryAt(map, "k")).toEqual({ key: "k", value: 1, version: 1 });
    const refusal = "op: expected put, set, get, append, delete, cas or txn, got 'increment'";
    expect(() => map.apply({ op: "increment", key: "k", by: 1 }, 0)).toThrow(refusal);
    expect(() => map.apply({ op: "sweep" }, 0)).toThrow("key");
  });
});
