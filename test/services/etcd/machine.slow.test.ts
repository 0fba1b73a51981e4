import { serialize } from "node:v8";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { EtcdCommand } from "../../../src/services/etcd/machine.ts";
import { METHODS } from "../../../src/services/etcd/proto/messages.ts";
import { encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { COMPACTION } from "../../../src/services/etcd/store/records.ts";
import { type Entry, isIn, Model } from "./model.ts";
import { Peer } from "./peer.ts";

const keys = fc.constantFrom("a", "aa", "b", "b\0", "c", "\xff");
const ends = fc.constantFrom("", "\0", "aa", "b", "c", "\xff\xff");
const ranges = fc.record({ key: keys, range_end: ends });
const values = fc.constantFrom("", "1", "2", "\xe9");
const leases = fc.constantFrom(0n, 0n, 7n, 2n ** 63n - 1n);

const compares = fc.record({
  key: keys,
  range_end: ends,
  result: fc.constantFrom("EQUAL" as const, "NOT_EQUAL" as const, "GREATER" as const, "LESS" as const),
  target: fc.constantFrom("VERSION" as const, "CREATE" as const, "MOD" as const, "VALUE" as const, "LEASE" as const),
  operand: fc.nat(12),
});

const steps = fc.oneof(
  { weight: 5, arbitrary: fc.record({ op: fc.constant("put" as const), key: keys, value: values, lease: leases }) },
  fc.record({ op: fc.constant("delete" as const), range: ranges }),
  fc.record({ op: fc.constant("txn" as const), compare: compares, put: keys, else: ranges, value: values }),
  fc.record({ op: fc.constant("grant" as const), ID: leases }),
  fc.record({ op: fc.constant("revoke" as const), ID: leases }),
  fc.record({ op: fc.constant("compact" as const), back: fc.nat(8) }),
  fc.record({ op: fc.constant("restart" as const) }),
);
type Step = typeof steps extends fc.Arbitrary<infer S> ? S : never;

const reads = fc.record({
  range: ranges,
  back: fc.nat(8),
  limit: fc.nat(3),
  sort_target: fc.constantFrom("KEY" as const, "VERSION" as const, "CREATE" as const, "MOD" as const, "VALUE" as const),
  sort_order: fc.constantFrom("NONE" as const, "ASCEND" as const, "DESCEND" as const),
  max_mod_revision: fc.nat(12),
  min_create_revision: fc.nat(6),
});

const bytes = (text: string) => Buffer.from(text, "latin1");
const text = (value: Uint8Array) => Buffer.from(value).toString("latin1");

/** Makes a command of a request. */
const commandOf =
  (name: EtcdCommand[0]) =>
  (request: object): EtcdCommand => {
    const fields = Object.entries(request).map(([field, given]) => [
      field,
      field === "value" ? bytes(given as string) : given,
    ]);
    return [name, encode(METHODS[name][0], Object.fromEntries(fields)), ""];
  };

/** What an error says; undefined when there is none. */
function refusalOf(run: () => unknown): string | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

describe("the state machine", () => {
  it("does what a copy of all keys for each revision does", async () => {
    await fc.assert(
      fc.property(
        fc.array(steps, { maxLength: 40, size: "max" }),
        fc.array(reads, { maxLength: 5 }),
        (all, questions) => {
          const peer = new Peer();
          const model = new Model();
          const granted = new Set<bigint>();
          for (const step of all) {
            take(step, peer, model, granted);
            expect(peer.query("Status", {}).revision).toBe(model.revision);
          }
          for (const question of questions) compareRange(question, peer, model);
          for (let from = Math.max(1, model.compacted); from <= model.revision + 1; from++) {
            compareChanges(from, peer, model);
          }
          for (const ID of granted) {
            const { keys: attached } = peer.query("LeaseTimeToLive", { ID, keys: true });
            expect(attached).toEqual(
              model
                .at()
                .filter(({ lease }) => lease === ID)
                .map(({ key }) => key),
            );
          }
        },
      ),
      { numRuns: 300 },
    );
  });

  it("removes what was compacted in steps, also after a restart", () => {
    const peer = new Peer();
    for (let round = 0; round < 10; round++) {
      for (let key = 0; key < 300; key++) peer.apply("Put", { key: `k${key}` });
    }
    const { revision } = peer.apply("DeleteRange", { key: "k1", range_end: "k2" });
    peer.apply("Compact", { revision });
    expect(() => peer.query("Range", { key: "k", revision: revision - 1 })).toThrow("has been compacted");
    let steps = 1;
    while (peer.apply("Purge", {}).more) {
      steps++;
      peer.restart();
    }
    expect(steps).toBeGreaterThan(1);
    // 189 keys have one version left, and the deletions of the others share a few records.
    expect(peer.size).toBeLessThan(189 + 10);
    expect(peer.query("Range", { key: "k", range_end: "l" }).count).toBe(300 - 111);
    peer.apply("Compact", { revision: peer.apply("Put", { key: "z" }).revision });
    while (peer.apply("Purge", {}).more);
    // Those and that of the new key, and the record of the compaction.
    expect(peer.size).toBe(189 + 1 + 1);
  });

  it("goes on with what an earlier version was removing", () => {
    const peer = new Peer();
    for (const value of ["1", "2", "3"]) peer.apply("Put", { key: "a", value: bytes(value) });
    const { revision } = peer.apply("Put", { key: "b" });
    peer.apply("Compact", { revision });
    const { size } = peer;
    // It went from key to key, and the next was b.
    peer.put(COMPACTION, { revision, next: "b" });
    peer.restart();
    expect(peer.apply("Purge", {}).more).toBe(false);
    expect(peer.size).toBe(size - 2);
    peer.put(COMPACTION, { revision, next: undefined });
    expect(peer.apply("Purge", {}).more).toBe(false);
  });

  it("does the same with requests that share a log entry as with each alone", async () => {
    const value = fc.constantFrom("", "1", "x".repeat(3_000));
    const requests = fc.oneof(
      { weight: 5, arbitrary: fc.record({ key: keys, value, prev_kv: fc.boolean() }).map(commandOf("Put")) },
      ranges.map(commandOf("DeleteRange")),
      fc.record({ key: keys, value }).map(({ key, value }) => {
        const success = [
          { request_put: { key, value: bytes(value) } },
          { request_range: { key: "\0", range_end: "\0" } },
        ];
        return commandOf("Txn")({ success });
      }),
      fc.nat(20).map((revision) => commandOf("Compact")({ revision })),
      fc.constant(commandOf("Purge")({})),
    );
    await fc.assert(
      fc.property(fc.array(fc.array(requests, { minLength: 1, maxLength: 10 }), { maxLength: 5 }), (entries) => {
        const alone = new Peer();
        const together = new Peer();
        for (const [at, entry] of entries.entries()) {
          const results = entry.map((command) => {
            try {
              return alone.applyTogether([command])[0];
            } catch (error) {
              return (error as Error).message;
            }
          });
          expect(together.applyTogether(entry)).toEqual(results);
          if (at % 3 === 2) together.restart();
        }
        const { revision } = alone.query("Status", {});
        const { compact_revision } = alone.query("Changes", {});
        for (const peer of [alone, together]) while (peer.apply("Purge", {}).more);
        for (const ask of [
          (peer: Peer) => peer.query("HashPart", { revision, compacted: compact_revision }),
          (peer: Peer) => peer.query("Status", {}),
          (peer: Peer) => peer.query("Range", { key: "\0", range_end: "\0" }),
          ...Array.from({ length: revision - Math.max(1, compact_revision) + 1 }, (_, back) => (peer: Peer) => {
            const range = { key: "\0", range_end: "\0" };
            const changes = peer.query("Changes", { ...range, start_revision: revision - back, prev_kv: true });
            return [changes, peer.query("Range", { ...range, revision: revision - back })];
          }),
        ]) {
          // As bytes, since `toEqual` takes long for values of some length.
          expect(serialize(ask(together)).equals(serialize(ask(alone)))).toBe(true);
        }
      }),
      { numRuns: 100 },
    );
  });
});

function take(step: Step, peer: Peer, model: Model, granted: Set<bigint>): void {
  switch (step.op) {
    case "put": {
      const { key, value, lease } = step;
      const refused = refusalOf(() => peer.apply("Put", { key, value: bytes(value), lease }));
      const isMissing = lease !== 0n && !granted.has(lease);
      expect(refused).toBe(isMissing ? "etcdserver: requested lease not found" : undefined);
      if (!isMissing) model.change(() => model.put(key, value, lease));
      return;
    }
    case "delete": {
      const found = inRange(model, step.range);
      const { deleted, prev_kvs } = peer.apply("DeleteRange", { ...step.range, prev_kv: true });
      expect(deleted).toBe(found.length);
      expect(prev_kvs.map(entryOf)).toEqual(found);
      model.change(() => model.delete(found.map(({ key }) => key)));
      return;
    }
    case "txn": {
      const { compare, put, else: range, value } = step;
      const { succeeded } = peer.apply("Txn", {
        compare: [requestOf(compare)],
        success: [{ request_put: { key: put, value: bytes(value) } }],
        failure: [{ request_delete_range: range }],
      });
      const isTrue = holds(compare, inRange(model, compare));
      expect(succeeded).toBe(isTrue);
      model.change(() =>
        isTrue ? model.put(put, value, 0n) : model.delete(inRange(model, range).map(({ key }) => key)),
      );
      return;
    }
    case "grant": {
      if (step.ID === 0n) return;
      const refused = refusalOf(() => peer.apply("LeaseGrant", { ID: step.ID, TTL: 5 }));
      expect(refused).toBe(granted.has(step.ID) ? "etcdserver: lease already exists" : undefined);
      granted.add(step.ID);
      return;
    }
    case "revoke": {
      const refused = refusalOf(() => peer.apply("LeaseRevoke", { ID: step.ID }));
      expect(refused).toBe(granted.has(step.ID) ? undefined : "etcdserver: requested lease not found");
      const attached = model.at().filter(({ lease }) => granted.has(step.ID) && lease === step.ID);
      model.change(() => model.delete(attached.map(({ key }) => key)));
      granted.delete(step.ID);
      return;
    }
    case "compact": {
      const revision = Math.max(0, model.revision - step.back);
      const refused = refusalOf(() => peer.apply("Compact", { revision }));
      const isLate = revision <= model.compacted;
      expect(refused).toBe(isLate ? "etcdserver: mvcc: required revision has been compacted" : undefined);
      if (isLate) return;
      model.compacted = revision;
      while (peer.apply("Purge", {}).more);
      return;
    }
    default:
      peer.restart();
  }
}

function inRange(model: Model, { key, range_end }: { key: string; range_end: string }, revision?: number): Entry[] {
  return model.at(revision).filter((entry) => isIn(entry.key, key, range_end));
}

function entryOf({ value, ...entry }: { value: Uint8Array } & Omit<Entry, "value">): Entry {
  return { ...entry, value: text(value) };
}

type Compare = typeof compares extends fc.Arbitrary<infer C> ? C : never;

function requestOf({ operand, ...compare }: Compare) {
  const operands = {
    VERSION: { version: operand },
    CREATE: { create_revision: operand },
    MOD: { mod_revision: operand },
    VALUE: { value: bytes(String(operand)) },
    LEASE: { lease: BigInt(operand) },
  };
  return { ...compare, ...operands[compare.target] };
}

function holds({ target, result, operand }: Compare, found: readonly Entry[]): boolean {
  const missing = { version: 0, create_revision: 0, mod_revision: 0, lease: 0n, value: undefined };
  return (found.length === 0 ? [missing] : found).every((entry) => {
    const { version, create_revision, mod_revision, lease, value } = entry;
    if (target === "VALUE") return value !== undefined && isAs(value, result, String(operand));
    const number = { VERSION: version, CREATE: create_revision, MOD: mod_revision, LEASE: lease }[target];
    return isAs(Number(number), result, operand);
  });
}

function isAs<Value extends string | number>(found: Value, result: Compare["result"], expected: Value): boolean {
  return {
    EQUAL: found === expected,
    NOT_EQUAL: found !== expected,
    GREATER: found > expected,
    LESS: found < expected,
  }[result];
}

function compareRange(question: typeof reads extends fc.Arbitrary<infer R> ? R : never, peer: Peer, model: Model) {
  const { range, back, limit, sort_target, sort_order, max_mod_revision, min_create_revision } = question;
  const revision = back === 0 ? 0 : Math.max(1, model.revision - back);
  const ask = () =>
    peer.query("Range", { ...range, revision, limit, sort_target, sort_order, max_mod_revision, min_create_revision });
  if (revision > 0 && revision < model.compacted) {
    expect(ask).toThrow("etcdserver: mvcc: required revision has been compacted");
    return;
  }
  const all = inRange(model, range, revision === 0 ? undefined : revision);
  const field = { KEY: "key", VERSION: "version", CREATE: "create_revision", MOD: "mod_revision", VALUE: "value" }[
    sort_target
  ] as keyof Entry;
  const sign = sort_order === "DESCEND" ? -1 : 1;
  const wanted = all
    .filter((entry) => max_mod_revision === 0 || entry.mod_revision <= max_mod_revision)
    .filter((entry) => entry.create_revision >= min_create_revision)
    .sort((one, other) => (one[field] === other[field] ? 0 : one[field] < other[field] ? -sign : sign));
  const { kvs, more, count } = ask();
  expect(count).toBe(all.length);
  expect(kvs.map(entryOf)).toEqual(limit === 0 ? wanted : wanted.slice(0, limit));
  expect(more).toBe(limit > 0 && wanted.length > limit);
}

function compareChanges(start_revision: number, peer: Peer, model: Model): void {
  const { events, compact_revision } = peer.query("Changes", {
    key: "a",
    range_end: "\0",
    start_revision,
    prev_kv: true,
  });
  expect(compact_revision).toBe(0);
  expect(
    events.map(({ type, kv, prev_kv }) => ({
      type,
      key: kv?.key,
      value: text(kv?.value ?? bytes("")),
      mod_revision: kv?.mod_revision,
      // What was before the first revision that is kept cannot be reported.
      before: (kv?.mod_revision ?? 0) <= model.compacted ? undefined : prev_kv && text(prev_kv.value),
    })),
  ).toEqual(
    model.changes
      .filter(({ mod_revision }) => mod_revision >= start_revision)
      .map((change) => (change.mod_revision <= model.compacted ? { ...change, before: undefined } : change)),
  );
}
