import { afterEach, describe, expect, it, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { drawFailure } from "../../../../src/tools/testing/simulator/draw-failure.ts";
import { simulate } from "../../../../src/tools/testing/simulator/simulate.ts";
import { reportOf } from "../fixtures/report-of.ts";

const HERE = { seeds: [1, 3], forMs: 1_500, peers: 1, threads: 0, shrink: false } as const;
const ON_A_THREAD = { seeds: [1, 1], forMs: 500, threads: 1, solo: false } as const;

const moduleOf = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;

/** A counter, with more code in `apply`, in `query` and in its workload. */
const counter = ({ apply = "", query = "", workload = "" }) =>
  moduleOf(`export default class {
    version = 1; appliesSince = 1; total = 0; #unit = "items";
    get unit() { return this.#unit; }
    label() { return this.#unit; }
    apply(count) { ${apply}; return ++this.total; }
    query() { ${query}; return this.total; }
    snapshot() { return Buffer.from(String(this.total)); }
    restore(chunks) { this.total = Number(Buffer.concat([...chunks]).toString()); }
  }
  export const simulation = { command: (random, count) => count, query: () => 1, ${workload} };`);

const durable = ({ apply = "", workload = "" }) =>
  moduleOf(`export default class {
    durable = true; version = 1; appliesSince = 1; unit = "items";
    apply(count, context, state) { ${apply}; state.put("key", "stored"); }
    query(key, state) { return state.get(key); }
  }
  export const simulation = { command: () => 1, ${workload} };`);

const object = ({ apply = "", workload = "" }) =>
  moduleOf(`export default class Counter { total = 0; add() { ${apply}; return ++this.total; } }
  export const simulation = { calls: { add: () => [] }, ${workload} };`);

const KINDS = { counter, durable, object };

afterEach(() => vi.restoreAllMocks());

it.each([
  ["counter", "[m.total === m.query(), m.unit, m.label()].join()", "true,items,items"],
  ["durable", "[m.unit, m.query('key')].join()", "items,stored"],
  ["counter", "{ throw new Error('oversold'); }", "oversold"],
  ["counter", "[]", "check returned []. It must be synchronous, and return undefined if all is right"],
] as const)("the check of a %s fails its seed with %s", async (kind, body, message) => {
  const machine = KINDS[kind]({ workload: `check: (m) => ${body}` });
  const { failures } = await reportOf({ ...HERE, machine, solo: false });
  expect(failures).toMatchObject([{ seed: 1, result: { violation: { message: `p1: ${message}` } } }]);
});

it.each(["counter", "durable", "object"] as const)("rejects if every command of a %s throws", async (kind) => {
  await expect(simulate({ ...HERE, machine: KINDS[kind]({ apply: "typo" }) })).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining("every command threw, most often ReferenceError: typo is not defined"),
  });
});

it("refuses the invariant of an object, which nothing calls", async () => {
  const machine = object({ workload: "invariant: () => 'oversold'" });
  await expect(simulate({ ...HERE, machine })).rejects.toThrow("simulation.invariant would never be called");
});

it.each(["() => 'oversold'", "async () => 'oversold'"])("the check %s of an object fails its seed", async (check) => {
  const { failures } = await reportOf({ ...HERE, machine: object({ workload: `check: ${check}` }) });
  expect(failures).toMatchObject([{ seed: 1, result: { violation: { message: "oversold" } } }]);
});

it("rejects if every query throws, but not if some commands do", async () => {
  const apply = "if (count % 2) throw new Error('odd')";
  const { commands, failures } = await reportOf({ ...HERE, machine: counter({ apply }) });
  expect([Math.min(commands.succeeded, commands.threw) > 0, failures]).toEqual([true, []]);
  const machine = counter({ apply, query: "throw new Error('no')" });
  await expect(simulate({ ...HERE, machine })).rejects.toThrow("every query threw, most often Error: no");
});

it.each(["counter", "object"] as const)("a %s's model that rejects with null fails its seed", async (kind) => {
  const machine = KINDS[kind]({ workload: "model: { name: 'lax', init: () => 0, step: () => null }" });
  const { failures } = await reportOf({ ...HERE, machine });
  expect(failures[0]?.result.violation?.message).toContain("the model 'lax' returned null");
});

describe("on a thread", { timeout: 180_000 }, () => {
  it.each([
    ["counter", "Promise.reject(new Error('lost'))", /unhandled.*lost/],
    ["object", "Promise.reject(new Error('lost'))", /unhandled.*lost/],
    ["durable", "process.exit(3)", /exited with code 3 while applying the entry at index \d+, in apply/],
    ["counter", "for (;;);", /stuck for 2000 ms while applying/],
    ["object", "for (;;);", /stuck/],
  ] as const)("a %s that runs %s fails, with a trace and a page", async (kind, apply, message) => {
    const options = { machine: KINDS[kind]({ apply }), forMs: 500, stuckMs: apply.startsWith("for") ? 2_000 : 0 };
    const [failure] = (await reportOf({ ...ON_A_THREAD, ...options })).failures;
    if (failure === undefined) expect.unreachable();
    expect(failure.result.violation?.message).toMatch(message);
    // A run that hangs is not shrunk.
    expect(failure.reduction.quiet).toBe(options.stuckMs === 0);
    expect(failure.trace.length).toBeGreaterThan(3);
    expect(await drawFailure(failure, options)).toContain('"step"');
  });

  it("a module that does not load keeps the class and the code of its error", async () => {
    const error = await reportOf({ ...ON_A_THREAD, machine: moduleOf("throw new Error('broken')") }).catch(Object);
    expect(error).toBeInstanceOf(RaftError);
    expect(error).toMatchObject({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining("broken") });
  });

  it("an endless loop of promises fails a replay", async () => {
    const machine = counter({ apply: "(async () => { for (;;) await 0; })()" });
    const { failures } = await reportOf({ ...ON_A_THREAD, machine, stuckMs: 1_000, reduction: { keep: [] } });
    expect(failures[0]?.result.violation?.check).toBe("every call returns");
  });

  it("slow calls that exceed the limit only together pass", async () => {
    const workload = "check() { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500); }";
    const options = { ...ON_A_THREAD, machine: counter({ workload }), peers: 7, compareResults: false };
    expect((await reportOf({ ...options, stuckMs: 2_800 })).failures).toEqual([]);
  });

  it("a module that exits is refused, and the young generation follows the memory limit", async () => {
    vi.spyOn(process, "constrainedMemory").mockReturnValue(256 * 2 ** 20);
    const machine = moduleOf(`import { resourceLimits } from "node:worker_threads";
      process.exit(resourceLimits.maxYoungGenerationSizeMb);`);
    await expect(simulate({ ...ON_A_THREAD, machine })).rejects.toThrow("exited with code 3 while loading");
  });
});
