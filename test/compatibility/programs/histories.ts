import assert from "node:assert/strict";
import { RaftError } from "flotilla";
import {
  type CheckResult,
  type Completion,
  type CounterInput,
  checkLinearizable,
  counterModel,
  drawHistory,
  drawNemesis,
  explain,
  formatHistory,
  History,
  type KeyValueInput,
  type KeyValueOperation,
  keyValueModel,
  type Model,
  type Operation,
  parseHistory,
  type RegisterInput,
  registerModel,
  simulate,
  UNKNOWN,
} from "flotilla/testing";

// Histories of clients, and whole clusters in virtual time.

let time = 0n;
const history = new History<KeyValueInput, unknown>(() => ++time);
const call = history.invoke("a", { op: "put", key: "k", value: 1 });
assert.throws(() => history.invoke("a", { op: "get", key: "k" }), { code: "ERR_INVALID_HISTORY" });
const completion: Completion<unknown> = { outcome: "ok", output: false };
history.complete(call, completion);
await history.record(2, { op: "entry", key: "k" }, async () => ({ key: "k", value: 1, version: 1 }));
await history.record(2, { op: "set", key: "k", value: 2, version: 1 }, async () => ({ ok: true, version: 2 }));
await history.record(2, { op: "cas", key: "k", expected: 1, value: 3 }, async () => ({ swapped: false, value: 2 }));
await history.record(2, { op: "append", key: "l", value: "x" }, async () => 1);
const failed = history.record(2, { op: "delete", key: "k" }, async () => {
  throw new RaftError("ERR_NOT_LEADER", "nobody leads", { outcome: "not-applied" });
});
await assert.rejects(failed, { code: "ERR_NOT_LEADER" });
history.invoke(3, { op: "put", key: "k", value: 9 });
assert.deepEqual(
  history.operations.map(({ outcome }) => outcome),
  ["ok", "ok", "ok", "ok", "ok", "failed", "unknown"],
);
assert.equal([...history].length, 7);
const text = formatHistory(history);
assert.deepEqual(formatHistory(parseHistory(text)), text);
const result: CheckResult<KeyValueInput, unknown> = await checkLinearizable(history, keyValueModel, {
  ...{ timeoutMs: 60_000, maxSteps: 1_000_000, threads: 0 },
  signal: new AbortController().signal,
});
assert.deepEqual([result.verdict, result.operations, result.partitions], ["ok", 6, 2]);
assert(result.steps > 0);

const stale: KeyValueOperation[] = parseHistory(
  `${text}{"client":4,"op":"get","key":"l","output":null,"call":100,"return":101}\n`,
);
const illegal = await checkLinearizable(stale, keyValueModel);
assert(illegal.verdict === "illegal");
const [violation] = illegal.violations;
assert(violation !== undefined);
const { partition, prefix, completed, culprit, order, state, isShortest } = violation;
assert.deepEqual([partition, prefix.length, completed, culprit.client, isShortest], ["l", 2, 2, 4, true]);
assert(order.length === 1 && state.length > 0);
assert.match(explain(violation, keyValueModel), /client 4/);
assert.match(drawHistory(illegal.violations, keyValueModel), /<svg/);

const operation = <Input, Output>(at: number, input: Input, output: Output): Operation<Input, Output> => ({
  ...{ client: 1, input, output },
  ...{ call: at, return: at + 1, outcome: "ok" },
});
const counted = [
  operation<CounterInput, number | undefined>(1, { op: "add", by: 2 }, undefined),
  operation<CounterInput, number>(3, { op: "get" }, 2),
];
assert.equal((await checkLinearizable(counted, counterModel)).verdict, "ok");
const registered = [
  operation<RegisterInput, unknown>(1, { op: "write", value: 1 }, undefined),
  operation<RegisterInput, unknown>(3, { op: "cas", expected: 1, value: 2 }, { swapped: true }),
  operation<RegisterInput, unknown>(5, { op: "read" }, 2),
];
assert.equal((await checkLinearizable(registered, registerModel)).verdict, "ok");

const stack: Model<readonly number[], { readonly push?: number; readonly of: string }, number | undefined> = {
  name: "stack",
  init: () => [],
  step: (before, { push }, output) => {
    if (push !== undefined) return [...before, push];
    return output === UNKNOWN || output === before.at(-1) ? before.slice(0, -1) : undefined;
  },
  partition: ({ of }) => of,
  stateKey: (now) => now.join(),
  describe: ({ push }, output) => (push === undefined ? `pop → ${String(output)}` : `push ${push}`),
};
const pushed = operation(1, { push: 1, of: "s" }, undefined);
assert.equal((await checkLinearizable([pushed, operation(3, { of: "s" }, 1)], stack)).verdict, "ok");
const atOnce = Array.from({ length: 9 }, (_, push) => ({
  ...operation(1, { push, of: "s" }, undefined),
  client: push,
}));
const undecided = await checkLinearizable([...atOnce, operation(3, { of: "s" }, 99)], stack, { maxSteps: 10 });
assert(undecided.verdict === "undecided" && undecided.undecided[0]?.reason === "steps");

const steps = drawNemesis({ seed: 1, peers: ["a", "b", "c"], clients: ["d"], forMs: 5_000, gapMs: [50, 100] });
assert(steps.length > 2 && steps.every(({ atMs, fault }) => atMs >= 0 && fault.kind.length > 0));

let played = 0;
const machine = { module: new URL("./tally-machine.js", import.meta.url), options: { first: 1 } };
const report = await simulate({
  ...{ seeds: [3, 4], machine, forMs: 200, peers: 3, conformance: true, threads: 0, maxFailures: 2, shrink: false },
  signal: new AbortController().signal,
  onResult: ({ seed, violation }, count) => {
    assert(seed >= 3 && violation === undefined);
    played = count;
  },
});
assert.deepEqual([report.seeds, report.failures, played], [2, [], 2]);
assert(report.seconds > 0 && typeof report.deaths === "object");
const reduced = await simulate({ seeds: [3, 3], forMs: 200, reduction: { keep: [], quiet: true, untilMs: 100 } });
assert.equal(reduced.failures.length, 0);
