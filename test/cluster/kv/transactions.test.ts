import { expect, test, vi } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";

const WRITES = [
  { op: "put", key: "k", value: "new" },
  { op: "set", key: "k", value: "new" },
  { op: "append", key: "k", value: "new" },
  { op: "cas", key: "k", value: "new", expected: undefined },
  { op: "delete", key: "k" },
  { op: "get", key: "k" },
] as const;

test("a condition that its command would ignore is refused, and nothing is written", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const refusal = (text: string) => ({ code: "ERR_INVALID_COMMAND", message: expect.stringContaining(text) });
  for (const write of WRITES) {
    const txn = (condition: object) => kv.txn([WRITES[0], { ...write, ...condition }]);
    if (write.op !== "set") {
      await expect(txn({ version: 0 })).rejects.toMatchObject(refusal("checks: [{ key: 'k', version: 0 }]"));
    }
    if (write.op !== "cas") await expect(txn({ expected: null })).rejects.toMatchObject(refusal("use the op cas"));
  }
  expect(await kv.get("k")).toBeUndefined();
  expect((await kv.txn(WRITES.map((write) => ({ ...write, version: undefined })))).ok).toBe(true);
});

test("the condition of a set or cas applies to that command alone", async () => {
  await using cluster = await simulateCluster();
  const [put, set, , cas] = WRITES;
  expect(await new KvClient(cluster).txn([put, { ...set, version: 0 }, cas])).toMatchObject({
    ok: true,
    results: [false, { ok: false, version: 1 }, { swapped: false, value: "new" }],
  });
});

test("a misspelt field is refused, and any other unknown one gets a warning", async () => {
  const warn = vi.fn();
  await using cluster = await simulateCluster({ logger: { debug() {}, info() {}, warn, error() {} } });
  const kv = new KvClient(cluster);
  const txn = (fields: object, check: object = {}) =>
    kv.txn([{ ...WRITES[1], ...fields }], { checks: [{ key: "other", version: 0, ...check }] });
  await expect(txn({ verison: 9 })).rejects.toThrow("txn: set.verison: no such option: did you mean version?");
  await txn({}, { value: "of an entry that was read" });
  await txn({ ttl: 5 }, { compare: ">" });
  expect(JSON.stringify(warn.mock.calls).match(/txn: \w+\.\w+(?=: no such)/g)).toEqual(
    expect.arrayContaining(["txn: set.ttl", "txn: checks.compare"]),
  );
  expect(warn).toHaveBeenCalledTimes(2);
});

test("the map still ignores a version on a put or delete, which logs may hold", async () => {
  await using cluster = await simulateCluster();
  const commands = [WRITES[0], WRITES[4]].map((write) => ({ ...write, version: 99 }));
  expect((await cluster.propose({ op: "txn", commands })).result).toMatchObject({ ok: true, results: [false, true] });
});

test("delete with a version deletes only that version", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  expect(await kv.delete("k", { version: 0 })).toBe(false);
  await Promise.all([kv.put("k", "old"), kv.put("k", "new")]);
  for (const version of [0, 1, 3]) expect(await kv.delete("k", { version })).toBe(false);
  for (const version of ["2", null, -1, 1.5]) {
    await expect(kv.delete("k", { version } as never)).rejects.toMatchObject({ code: "ERR_INVALID_COMMAND" });
  }
  await expect(kv.delete("k", { verison: 1 } as never)).rejects.toThrow("did you mean version?");
  const inOrder = [kv.delete("k", { version: 2 }), kv.delete("k", { version: 2 }), kv.put("k", 1), kv.delete("k")];
  expect(await Promise.all(inOrder)).toEqual([true, false, { ok: true, version: 1 }, true]);
});
