import { expect, test } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueCommand } from "../../../src/cluster/kv/map/key-value-types.ts";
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
  expect((await kv.txn(WRITES.filter(({ op }) => op !== "cas"))).ok).toBe(true);
});

test("a version that is undefined is refused in every write", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const absent = { version: undefined as never };
  const calls = [
    kv.put("k", 1, absent),
    kv.delete("k", absent),
    kv.txn([], { checks: [{ key: "k", ...absent }] }),
    ...WRITES.flatMap((write) => [kv.txn([{ ...write, ...absent }]), cluster.propose({ ...write, ...absent })]),
  ];
  const codes = await Promise.all(calls.map((call) => call.then(undefined, (error) => error.code)));
  expect(codes).toEqual(calls.map(() => "ERR_INVALID_COMMAND"));
  await expect(kv.put("k", 1, absent)).rejects.toThrow("entry?.version ?? 0");
});

test("an unknown field is refused", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const txn = (fields: object, check: object = {}) =>
    kv.txn([{ ...WRITES[1], ...fields }], { checks: [{ key: "other", version: 0, ...check }] });
  await expect(txn({ verison: 9 })).rejects.toThrow("set: verison: no such option: did you mean version?");
  await expect(txn({ ttl: 5 })).rejects.toThrow("set: ttl: no such option");
  await expect(txn({}, { compare: ">" })).rejects.toThrow("txn: checks.compare: no such option");
  expect((await txn({}, { value: "of an entry that was read" })).ok).toBe(true);
});

test("a mistake in a plain command or query is refused before anything is logged", async () => {
  await using cluster = await simulateCluster();
  const [put] = WRITES;
  const size = { op: "size" };
  const { index } = await cluster.propose(put);
  const commands = [
    { ...put, version: 0 },
    { ...put, ttl: 5 },
    { ...put, key: 5 },
    { op: "txn", commands: [put], check: [] },
    { op: "txn", commands: [{ ...put, expected: 1 }] },
    "put",
  ];
  const refusal = { code: expect.stringMatching(/^ERR_INVALID_(COMMAND|OPTION)$/), outcome: "not-applied" };
  for (const command of commands) {
    await expect(cluster.propose(command)).rejects.toMatchObject(refusal);
    await expect(cluster.session().propose(command)).rejects.toMatchObject(refusal);
    await expect(cluster.alarm(size, command)).rejects.toMatchObject(refusal);
  }
  await expect(cluster.query({ op: "keys", prefx: "k" })).rejects.toThrow("did you mean prefix?");
  await expect(cluster.query({ op: "scan", limit: 1 })).rejects.toThrow("scan: limit: no such option");
  expect(() => cluster.watch({ ...size, prefix: "k" })).toThrow("size: prefix: no such option");
  expect((await cluster.propose(put)).index).toBe(index + 1);
});

test("a subclass gets its commands as they were proposed, and repeats no version", async () => {
  class Audited extends KeyValueMap {
    override apply(command: KeyValueCommand) {
      return { command, result: super.apply(command) } as never;
    }
  }
  await using cluster = await simulateCluster({ machine: Audited, peers: 1 });
  const commands = [WRITES[1], WRITES[4], WRITES[1]].map((write) => ({ ...write, user: "ada" }));
  for (const command of commands) expect((await cluster.propose(command)).result).toHaveProperty("command", command);
  expect(await new KvClient(cluster).get("k")).toMatchObject({ version: 2 });
});

test("scan refuses a limit, and a range of a wrong type", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  await expect(kv.scan({ limit: 3 } as never).next()).rejects.toThrow("range.limit: no such option");
  for (const range of ["cart/", ["cart/"], null, /cart/, { prefix: 5 }, { from: null }, { pageSize: "3" }]) {
    await expect(kv.scan(range as never).next()).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  }
});

test("the deepest value that a put accepts can be read in every way", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const value = JSON.parse(`${"[".repeat(255)}1${"]".repeat(255)}`);
  await expect(kv.put("k", [value])).rejects.toMatchObject({ code: "ERR_INVALID_COMMAND" });
  const after = kv.position;
  await kv.put("k", value);
  expect((await kv.scan().next()).value).toMatchObject({ value });
  expect((await kv.txn([WRITES[3]])).results).toEqual([{ swapped: false, value }]);
  const watch = kv.watch({ after });
  expect((await watch.next()).value).toMatchObject({ value });
  await watch.return();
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
  expect(await Promise.all(inOrder)).toEqual([true, false, { ok: true, version: 3 }, true]);
});
