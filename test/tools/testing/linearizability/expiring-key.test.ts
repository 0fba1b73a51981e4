import { expect, test } from "vitest";
import {
  checkLinearizable,
  formatHistory,
  type KeyValueInput,
  keyValueModel,
  parseHistory,
} from "../../../../src/tools/testing/index.ts";

type Call = readonly [input: KeyValueInput, output?: unknown];
const key = "k";
const put = (value: unknown, ttlMs?: number): Call => [{ op: "put", key, value, ...(ttlMs && { ttlMs }) }];
const get = (value: unknown): Call => [{ op: "get", key }, value];
const add = (sum: number, ttlMs?: number): Call => [{ op: "increment", key, by: 1, ...(ttlMs && { ttlMs }) }, sum];
const expire = (ttlMs: number | null, isDone: boolean): Call => [{ op: "expire", key, ttlMs }, isDone];
const entry = (value: unknown, version: number, expiresAt?: number | null): Call => [
  { op: "entry", key },
  { value, version, expiresAt },
];
const append: Call = [{ op: "append", key, value: "b" }];

function inSequence(calls: readonly Call[]) {
  return calls.map(([input, output], at) => ({
    client: 1,
    input,
    output,
    call: 2 * at,
    return: 2 * at + 1,
    outcome: "ok" as const,
  }));
}

test.each<[string, string, Call[]]>([
  ["a key expires", "ok", [put(1, 5), get(1), get(null)]],
  ["an expired key returns", "illegal", [put(1, 5), get(null), get(1)]],
  ["a key without a deadline expires", "illegal", [put(1, 5), put(2), get(null)]],
  ["a key expires after its deadline was removed", "illegal", [put(1, 5), expire(null, true), get(null)]],
  ["a key expires after expire", "ok", [put(1), expire(5, true), expire(5, false), get(null)]],
  ["expire fails on a key that exists", "illegal", [put(1), expire(5, false)]],
  ["a counter begins anew", "ok", [add(1, 5), add(2), add(1), add(2)]],
  ["a counter gets a deadline later", "illegal", [add(1), add(2, 5), add(1)]],
  ["an increment is lost", "illegal", [add(1), add(2), add(2)]],
  ["an append finds the key", "ok", [put("a", 5), append, get("ab"), get(null)]],
  ["an append follows the expiry", "ok", [put("a", 5), append, get("b")]],
  ["what that append has created expires", "illegal", [put("a", 5), append, get("b"), get(null)]],
  ["an increment keeps the deadline", "ok", [add(1, 5), entry(1, 1, 100), add(2, 5), entry(2, 2, 100)]],
  ["an increment renews the deadline", "illegal", [add(1, 5), entry(1, 1, 100), add(2, 5), entry(2, 2, 101)]],
  ["an increment removes the deadline", "illegal", [add(1, 5), add(2), entry(2, 2, null)]],
  ["a put keeps the deadline", "illegal", [put(1, 5), put(2), entry(2, 2, 100)]],
  ["expire renews the deadline", "ok", [put(1, 5), entry(1, 1, 100), expire(5, true), entry(1, 1, 101)]],
  ["expire changes the version", "illegal", [put(1), entry(1, 1, null), expire(5, true), entry(1, 2)]],
  ["a read does not record the deadline", "ok", [put(1, 5), entry(1, 1, 100), entry(1, 1), entry(1, 1, 100)]],
])("if %s, the history is %s, also as a file", async (_, verdict, calls) => {
  const history = inSequence(calls);
  for (const operations of [history, parseHistory(formatHistory(history))]) {
    expect((await checkLinearizable(operations, keyValueModel, { threads: 0 })).verdict).toBe(verdict);
  }
});

test.each<[object, unknown, string]>([
  [{ op: "increment" }, 1, "by: expected a safe integer, got undefined"],
  [{ op: "increment", by: 1 }, { result: 1 }, "{ result: 1 }"],
  [{ op: "expire" }, false, "got undefined"],
  [{ op: "expire", ttlMs: 1, version: -1 }, false, "expire: version"],
  [{ op: "put", value: 1, ttlMs: "5" }, true, "got '5'"],
  [{ op: "put", value: 1, ttlMs: 0 }, true, "got 0"],
  [{ op: "entry" }, { value: 1, version: 1, expiresAt: "soon" }, "'soon'"],
])("refuses %j with the output %j", async (input, output, quoted) => {
  const history = inSequence([[{ key, ...input } as KeyValueInput, output]]);
  await expect(checkLinearizable(history, keyValueModel)).rejects.toMatchObject({
    code: "ERR_INVALID_HISTORY",
    message: expect.stringContaining(quoted),
  });
});
