import { describe, expect, it } from "vitest";
import type { SimulateOptions } from "../../../../../src/tools/testing/index.ts";
import { reportOf } from "../../fixtures/report-of.ts";

const SHORT: SimulateOptions = { seeds: [1, 2], forMs: 2_000 };
/** Long enough for a peer to be restored from a snapshot. The first failure ends it. */
const LONG: SimulateOptions = { seeds: [1, 30], forMs: 10_000 };

/** Simulates a machine whose state is `items`. `members` replace its methods, and `workload` the default members. */
async function run(solo: boolean, members: string, workload: string, size = SHORT) {
  const source = `class Base {
    version = 1; appliesSince = 1; items = [];
    apply(command) { this.items = [...this.items.slice(-3), command]; }
    query() { return this.items.length; }
    snapshot() { return Buffer.from(JSON.stringify(this.items)); }
    restore(chunks) { this.items = JSON.parse(Buffer.concat([...chunks]).toString()); this.cache = undefined; }
  }
  export default class extends Base { ${members} }
  export const simulation = { command: (random, count) => count, query: () => "total", ${workload} };`;
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  const { failures, warnings } = await reportOf({ ...size, machine, solo, threads: 0, shrink: false });
  return { failure: failures[0]?.result.violation?.message, warnings };
}

const model = (step: string) => `model: { name: "model", init: () => 0, step: ${step} }`;
const PASSED = { failure: undefined, warnings: [] };

describe.each([true, false])("with solo: %s", (solo) => {
  describe("a model", () => {
    const refusing = `refuse() {
        this.unequal = (this.unequal ?? 0) + 1;
        const fields = { code: "NO", details: { left: [1] }, map: new Map(), unequal: this.unequal };
        throw Object.assign(new Error("no"), fields);
      }
      apply(count) { if (count % 2) this.refuse(); }
      query(count) { if (count % 2) this.refuse(); }`;
    const queries = "query: (random) => Math.floor(random() * 2)";

    it("gets the plain fields of errors, which are not compared", async () => {
      const step = `(state, input, error) =>
        input % 2 === 0 || error instanceof Error && error.code === "NO" && error.details.left[0] === 1 && !("map" in error) ? 0 : undefined`;
      expect((await run(solo, refusing, `${queries}, ${model(step)}`)).failure).toBeUndefined();
    });

    it("that rejects an error shows its fields", async () => {
      expect(
        (await run(solo, refusing, model("(state, input, output) => (output instanceof Error ? undefined : 0)")))
          .failure,
      ).toMatch(/threw Error: no \{\s+code: 'NO'/);
    });

    const clock = "apply(command, { time }) { return time; } query() { return Date.now(); }";

    it.each([
      "(state, input, output, own) => (own === undefined ? 0 : undefined)",
      "(state, input, output) => (output === Date.now() ? 0 : undefined)",
      "(state, input, output, depth = 0) => (depth === 0 && input !== 'total' ? 0 : undefined)",
      "(...all) => (all.length === 3 ? 0 : undefined)",
    ])("passes with the step %s", async (step) => {
      expect(await run(solo, clock, model(step))).toEqual(PASSED);
    });
  });

  describe("a stale cache is blamed on the invariant", () => {
    const total = "total() { return (this.cache ??= this.items.reduce((sum, item) => sum + item, 0)); }";

    it("whose query changes answers", async () => {
      const members = `${total} query(query) { return query === "fill" ? this.total() : this.cache === undefined; }`;
      const { failure } = await run(solo, members, "invariant: (machine) => machine.query('fill') >= 0", LONG);
      expect(failure).toMatch(/different answers.*The cause is the invariant.*Its queries include 'fill'\.$/s);
    });

    it("whose call of a method changes results", async () => {
      const members = `${total} apply(command) { super.apply(command); return this.cache; }`;
      const { failure } = await run(solo, members, "invariant: (machine) => machine.total() >= 0", LONG);
      expect(failure).toMatch(/different results.*The cause is the invariant.*does not clear\.$/s);
    });

    it("whose query changes the state", async () => {
      const members = "query(query) { if (query === 'fill') this.items.push(0); return 0; }";
      const { failure } = await run(
        solo,
        `${members} apply() {}`,
        "invariant: (machine) => !machine.query('fill')",
        LONG,
      );
      expect(failure).toMatch(/the states differ.*The cause is the invariant/s);
    });

    it("but not if the snapshot omits it", async () => {
      const members = "apply() { return (this.cache = (this.cache ?? 0) + 1); }";
      const { failure } = await run(solo, members, "invariant: (machine) => machine.query() >= 0", LONG);
      expect(failure).toContain("The cause is the snapshot");
    });

    it("only if it is the cause", async () => {
      const members = "apply() { return process.hrtime.bigint(); }";
      const { failure } = await run(solo, members, "invariant: (machine) => machine.query() >= 0");
      expect(failure).toContain("The cause is nondeterminism");
    });
  });

  it("warns once of each kind of value that cannot be sent", async () => {
    const members = `apply(count) { return count % 2 ? { ["k" + count]: new Map() } : 0; }
      query() { return Date.now() % 2 < 1 ? new Set() : 0; }`;
    const { failure, warnings } = await run(solo, members, "");
    expect([failure, ...warnings.toSorted()]).toEqual([
      undefined,
      expect.stringMatching(/^the command \d+ returned what cannot be sent, in result\.k\d+:\n +an instance of Map/),
      "the query 'total' returned what cannot be sent:\n    an instance of Set cannot be encoded",
    ]);
  });

  it("lets check and the invariant ask for what cannot be sent", async () => {
    const members = "query(query) { return query === 'all' ? new Map() : 0; }";
    const ask = "(machine) => void machine.query('all')";
    const { failure, warnings } = await run(solo, members, `check: ${ask}, invariant: ${ask}`);
    expect([failure, warnings.join()]).toEqual([undefined, expect.not.stringContaining("Map")]);
  });

  it.each(["undefined", "null", "() => [].join()"])("passes with the invariant %s", async (invariant) => {
    expect(await run(solo, "", `invariant: ${invariant}`)).toEqual(PASSED);
  });

  it("fails if the invariant throws an error without a message", async () => {
    expect((await run(solo, "", "invariant() { throw new Error(); }")).failure).toContain("after entry");
  });
});
