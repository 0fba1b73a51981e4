import { expect, it } from "vitest";
import { createMachineCalls, describeCall, MachineCalls } from "../../../src/cluster/threads/machine-calls.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import type { AnyStateMachine } from "../../../src/machine/state-machine.ts";
import { EntryKind, EntryReader, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { replicaOf } from "../../../src/services/hosts/machine-replica.ts";

/** Calls each method through a replica. @returns what the watchdog would report during each call, by method. */
function describeMethods(): Map<string, string[]> {
  const calls = new MachineCalls(createMachineCalls(1), 0);
  const seen = new Map<string, string[]>();
  const note = (method: string) => void seen.set(method, [...(seen.get(method) ?? []), describeCall(calls.current)]);
  const noting = (...methods: string[]) => Object.fromEntries(methods.map((name) => [name, () => note(name)]));
  const hold = (machine: object) => replicaOf("a", machine as AnyStateMachine, [], calls);
  const batch = stampBatch(packEntries(EntryKind.command, [pack(1)]), { firstIndex: 1, term: 1, time: 0 });
  const info = { index: 7, term: 1, time: 0, version: 0, chunks: 1, bytes: 1, configuration: { voters: [] } };

  const { replica } = hold({
    ...noting("apply", "applyEncoded", "query"),
    prepareQuery: () => note("prepareQuery") ?? { next: () => note("prepareQuery") ?? { done: true } },
    snapshot: () => Uint8Array.of(1),
    restore: (chunks: Iterable<Uint8Array>) => note("restore") ?? [...chunks],
    beginRestore: () => note("beginRestore") ?? noting("add", "finish"),
  });
  replica.apply(new EntryReader(batch, 1), 1);
  const preparation = replica.answer(pack(1), false);
  if ("work" in preparation) replica.doStep(preparation.work);
  replica.answer(pack(1), true);
  const data = Buffer.concat([...replica.snapshot()]);
  replica.restore(info, [data]);
  replica.prepare({ number: 0, data, of: info });
  replica.restore(info, [data]);

  const durable = { durable: true, apply() {}, query() {} };
  const next = hold({ ...durable, version: 1, ...noting("migrate", "opened") }).replica;
  seen.delete("opened");
  next.restore(info, [Buffer.concat([...hold(durable).replica.snapshot()])]);
  return seen;
}

it.each([
  ["apply", "applying the entry at index 1, in apply()"],
  ["applyEncoded", "applying the entry at index 1, in applyEncoded()"],
  ["query", "answering a query, with the entries up to 1 applied, in query()"],
  ["prepareQuery", "answering a query, with the entries up to 1 applied, in prepareQuery()"],
  ["restore", "restoring the snapshot of entry 7, in restore()"],
  ["beginRestore", "restoring the snapshot of entry 7, in beginRestore()"],
  ["add", "restoring the snapshot of entry 7, in add() of beginRestore()"],
  ["finish", "restoring the snapshot of entry 7, in finish() of beginRestore()"],
  ["migrate", "migrating the state of entry 7, in migrate()"],
  ["opened", "starting from the state of entry 7, in opened()"],
])("%s runs under the watchdog, which names it", (method, description) => {
  expect(new Set(describeMethods().get(method))).toEqual(new Set([description]));
});
