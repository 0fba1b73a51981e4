import { expect, it } from "vitest";
import { simulate } from "../../../../../src/tools/testing/index.ts";
import { reportOf } from "../../fixtures/report-of.ts";
import { moduleOf, SOLO } from "./module.ts";

async function failureOf(machine: string, options = {}) {
  const [failure = expect.unreachable()] = (await reportOf({ ...SOLO, machine, ...options })).failures;
  return { ...failure, steps: failure.steps ?? [], message: failure.result.violation?.message };
}

it.each(["command", "query"])("a %s that cannot be encoded is an error, as in a cluster", async (kind) => {
  const options = { machine: moduleOf({ workload: `${kind}: () => new (class Odd {})()` }), threads: 0 };
  for (const solo of [true, false]) {
    await expect(simulate({ ...options, solo, seeds: [1, 3] })).rejects.toThrow(/instance of Odd cannot be encoded/);
  }
});

it("warns of a migrate that was never called", async () => {
  const machine = new URL("../fixtures/migrating-tally.ts", import.meta.url);
  const { warnings } = await reportOf({ ...SOLO, machine, seeds: [1, 1], forMs: 1_000 });
  expect(warnings).toContainEqual(expect.stringContaining("migrate() of the state machine was never called"));
});

it.each([
  ["a counter", "let next = 0;", "50 + next++ / 1_024"],
  ["random numbers", "", "Math.floor(Math.random() * 100)"],
])(
  "the steps of a workload with %s of its own fail, and the message says why they do not repeat",
  async (_, top, amount) => {
    const workload = `command: () => ${amount}, invariant: (machine) => machine.state < 1_000 || \`at \${machine.state}\``;
    const { steps, message } = await failureOf(moduleOf({ top, apply: "this.state += command", workload }));
    const sum = steps.reduce((total, { input = 0 }) => total + Number(input), 0);
    expect(message).toContain(`at ${sum}\n`);
    expect(message).toContain("the workload keeps a state of its own");
  },
);

it.each([true, false])("the steps end with the command that a model rejects, with shrink: %s", async (shrink) => {
  const workload = `query: () => "read",
    model: { init: () => 0, step: (state, input, output) => (output === 3_000 ? undefined : state) }`;
  const { steps, result } = await failureOf(moduleOf({ workload }), { shrink });
  expect(steps.at(-1)).toMatchObject({ kind: "command", output: 3_000, atMs: result.violation?.atMs });
});

it("the steps end with the query that a model rejects", async () => {
  const workload = `query: () => "read",
    model: { init: () => 0, step: (state, input, output) => (input === "read" && output > 5 ? undefined : state) }`;
  const { steps } = await failureOf(moduleOf({ query: "return this.state", workload }));
  expect(steps.map(({ kind }) => kind)).toEqual([...Array(6).fill("command"), "query"]);
});

it("the steps do not end with a command that only has the states compared", async () => {
  const { steps } = await failureOf(moduleOf({ apply: "", query: "this.state++", workload: "query: () => 0" }));
  expect(steps.at(-1)?.kind).toBe("query");
});

it("lists the invariant's queries only if the failure needs them", async () => {
  const cart = (remove: string) =>
    moduleOf({
      state: "{ items: 0, cached: null }",
      apply: `if (command === "add") this.state = { items: this.state.items + 1, cached: null }; else ${remove}`,
      query: "return (this.state.cached ??= this.state.items)",
      workload: `command: (random) => (random() < 0.5 ? "add" : "remove"),
        invariant: (cart) => cart.query("total") === cart.state.items && cart.state.items < 50`,
    });
  const stale = await failureOf(cart("this.state.items--"));
  expect(stale.steps.map(({ byInvariant = false }) => byInvariant)).toEqual([false, true, false, true]);
  expect(stale.trace[1]).toMatch(/the invariant's query 'total'$/);
  const full = await failureOf(cart("return"));
  expect(full.steps.map(({ input }) => input)).toEqual(Array(50).fill("add"));
});

it("cuts long values in the trace, and not in the steps", async () => {
  const command = "({ text: 'x'.repeat(10_000), ...Array(500).fill(1) })";
  const workload = `command: () => ${command}, invariant: () => false`;
  const { steps, trace } = await failureOf(moduleOf({ apply: "throw new Error(command.text)", workload }));
  expect(steps[0]?.input).toMatchObject({ text: "x".repeat(10_000) });
  expect(trace[0]?.length).toBeLessThan(900);
});
