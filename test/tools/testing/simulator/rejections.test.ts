import { expect, test } from "vitest";
import { SimulationError, simulate } from "../../../../src/tools/testing/index.ts";

const SHORT = { seeds: [1, 1], forMs: 1_000, threads: 0, shrink: false } as const;

/** A correct counter. @param apply ends its method of that name. */
function counter(apply: string, workload = ""): string {
  const source = `export default class {
    count = 0;
    apply() { this.count++; ${apply} }
    query(shows) { return shows ? this.count : null; }
    snapshot() { return Buffer.from(String(this.count)); }
    restore(chunks) { this.count = Number(Buffer.concat([...chunks]).toString()); }
  }
  export const simulation = { command: () => 1, ${workload} };`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

test("a failed seed rejects, with the report on the error", async () => {
  const machine = counter("", "invariant: () => 'overdrawn'");
  const error = await simulate({ ...SHORT, machine }).catch(Object);
  expect(error).toBeInstanceOf(SimulationError);
  expect(error.report.failures).toMatchObject([{ seed: 1, result: { violation: { check: "invariant" } } }]);
  expect(error.message).toMatch(/^seed 1: invariant: .*overdrawn/);
  expect(error.message).toContain(error.report.failures[0].replay);
});

test.each([
  ["", "", undefined],
  ["return { ok: true }", "", true],
  ["", "query: () => false", false],
  ["", "check() {}", true],
])("there is no verdict with apply { %s } and { %s }, solo: %s", async (apply, workload, solo) => {
  await expect(simulate({ ...SHORT, machine: counter(apply, workload), solo })).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining("has shown anything of the state"),
  });
});

test.each([
  ["return this.count", "", true],
  ["return this.count", "", false],
  ["if (this.count > 1) throw new Error('taken')", "", true],
  ["", "query: () => true", true],
  ["", "query: () => true", false],
  ["", "invariant() {}", true],
  ["", "check() {}", false],
])("the state is shown by apply { %s } and { %s }, solo: %s", async (apply, workload, solo) => {
  await expect(simulate({ ...SHORT, machine: counter(apply, workload), solo })).resolves.toMatchObject({ seeds: 1 });
});

test.each([
  ["setTimeout(() => {})", "setTimeout cannot be used"],
  ["crypto.getRandomValues(new Uint8Array(257))", "got 257"],
])("a command is refused as on a peer: %s", async (apply, text) => {
  await expect(simulate({ ...SHORT, machine: counter(apply), solo: true })).rejects.toThrow(text);
});
