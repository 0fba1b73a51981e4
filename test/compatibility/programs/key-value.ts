import assert from "node:assert/strict";
import {
  durableKeyValueMap,
  type KeyValueAnswer,
  type KeyValueCommand,
  KeyValueMap,
  type KeyValueQuery,
  Supervisor,
} from "flotilla";
import { type KvChange, KvClient, type KvClientOptions, type KvReadOptions, type KvTransaction } from "flotilla/kv";

// The key-value map: its commands and queries, in all of its forms, and its client.

const COMMANDS: readonly (readonly [command: KeyValueCommand, result: unknown])[] = [
  [{ op: "put", key: "a", value: 1 }, false],
  [{ op: "put", key: "a", value: 2 }, true],
  [
    { op: "set", key: "a", value: 3, version: 1 },
    { ok: false, version: 2 },
  ],
  [
    { op: "set", key: "a", value: 3, version: 2 },
    { ok: true, version: 3 },
  ],
  [
    { op: "set", key: "new", value: [1, { deep: null }] },
    { ok: true, version: 1 },
  ],
  [{ op: "get", key: "a" }, 3],
  [{ op: "append", key: "text", value: "ab" }, 2],
  [{ op: "append", key: "text", value: "c" }, 3],
  [
    { op: "cas", key: "a", expected: 9, value: 4 },
    { swapped: false, value: 3 },
  ],
  [{ op: "delete", key: "new" }, true],
  [{ op: "delete", key: "new" }, false],
  [
    {
      op: "txn",
      checks: [{ key: "a", version: 3 }],
      commands: [
        { op: "put", key: "b", value: true },
        { op: "get", key: "text" },
      ],
    },
    { ok: true, results: [false, "abc"], conflict: undefined },
  ],
  [
    { op: "txn", checks: [{ key: "a", version: 1 }], commands: [{ op: "delete", key: "a" }] },
    { ok: false, results: [], conflict: { key: "a", version: 3 } },
  ],
];
const A = { key: "a", value: 3, version: 3 };
const B = { key: "b", value: true, version: 1 };
const TEXT = { key: "text", value: "abc", version: 2 };
const QUERIES: readonly (readonly [query: KeyValueQuery, answer: KeyValueAnswer])[] = [
  [{ op: "get", key: "a" }, 3],
  [{ op: "get", key: "new" }, undefined],
  [{ op: "entry", key: "a" }, A],
  [{ op: "keys" }, ["a", "b", "text"]],
  [{ op: "keys", prefix: "te" }, ["text"]],
  [
    { op: "scan", limit: 2 },
    { entries: [A, B], next: "text" },
  ],
  [
    { op: "scan", prefix: "t", from: "a", to: "z" },
    { entries: [TEXT], next: undefined },
  ],
  [{ op: "size" }, 3],
];

const PATIENT = { timeoutMs: 60_000 };

// By itself, as a part of a state machine of one's own may be.
const map = new KeyValueMap({ maxChanges: 100 });
for (const [at, [command, result]] of COMMANDS.entries())
  assert.deepEqual(map.apply(command, { index: at + 1 }), result);
for (const [query, answer] of QUERIES) assert.deepEqual(map.query(query), answer);
const copy = new KeyValueMap();
copy.restore(map.snapshot());
assert.equal(copy.query({ op: "digest" }), map.query({ op: "digest" }));
assert.equal(copy.version, map.version);
const { changes, firstIndex } = map.query({ op: "changes", after: 11, prefix: "b" }) as KeyValueAnswer<{
  readonly op: "changes";
  readonly after: number;
}>;
assert.deepEqual([changes, firstIndex], [[{ index: 12, ...B }], 1]);

// In the peers' stores.
const durable = await Supervisor.start({ peers: 1, machine: durableKeyValueMap });
for (const [command, result] of COMMANDS) {
  assert.deepEqual((await durable.propose(command, PATIENT)).result, result);
}
for (const [query, answer] of QUERIES) assert.deepEqual(await durable.query(query, PATIENT), answer);
await durable.stop();

// By the client.
const supervisor = await Supervisor.start({ peers: 3 });
const options: KvClientOptions = { name: "shop", via: ["p1", "p2", "p3"], expireMs: 600_000 };
const kv = new KvClient(supervisor, options);
assert.deepEqual(await kv.put("a", 1, { ...PATIENT, signal: new AbortController().signal }), { ok: true, version: 1 });
assert.deepEqual(await kv.put("a", 2, { ...PATIENT, version: 0 }), { ok: false, version: 1 });
assert.deepEqual(await kv.get("a", PATIENT), { key: "a", value: 1, version: 1 });
const stale: KvReadOptions = { ...PATIENT, consistency: "local" };
assert.equal((await kv.get("a", stale))?.value, 1);
assert.equal(await kv.get("b", PATIENT), undefined);
const after = kv.lastSeen;
assert.equal(await kv.append("log", "x", PATIENT), 1);
assert.deepEqual(await kv.cas("a", 1, 5, PATIENT), { swapped: true, value: undefined });
assert.deepEqual(await kv.cas("a", 1, 6, PATIENT), { swapped: false, value: 5 });
const conditions: KvTransaction = { ...PATIENT, checks: [{ key: "a", version: 2 }] };
const { ok, results, conflict } = await kv.txn([{ op: "put", key: "b", value: 1 }], conditions);
assert.deepEqual([ok, results, conflict], [true, [false], undefined]);
assert.equal(await kv.delete("b", PATIENT), true);
const found: unknown[] = [];
for await (const { key, value, version } of kv.scan({ prefix: "", from: "a", to: "z", limit: 1 }, PATIENT)) {
  found.push([key, value, version]);
}
assert.deepEqual(found, [
  ["a", 5, 2],
  ["log", "x", 1],
]);
const watched: KvChange[] = [];
for await (const change of kv.watch({ prefix: "", after, signal: new AbortController().signal })) {
  watched.push(change);
  if (watched.length === 4) break;
}
assert.deepEqual(
  watched.map(({ key, value, version }) => [key, value, version]),
  [
    ["log", "x", 1],
    ["a", 5, 2],
    ["b", 1, 1],
    ["b", undefined, 0],
  ],
);
assert(watched.every(({ index }) => index > after));
for await (const { key } of kv.watch({ key: "log", after })) {
  assert.equal(key, "log");
  break;
}
await assert.rejects(kv.put("", 1), { code: "ERR_INVALID_COMMAND" });
await supervisor.stop();
