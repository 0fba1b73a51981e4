import { expect, it } from "vitest";
import { endCommand } from "../../../../../src/machine/clock/command-clock.ts";
import { States } from "../../../../../src/tools/testing/simulator/checks/states.ts";

it("keeps no buffer that a query shares", () => {
  const createMachine = () => ({ apply: () => "r".repeat(2_000), query() {}, snapshot: () => [], restore() {} });
  const states = new States({ createMachine }, endCommand);
  const replicas = ["one", "other"].map((who) => states.watch(createMachine(), who, {}));
  for (const replica of replicas) replica.apply("c".repeat(1_000), { index: 1, time: 0 } as never, undefined as never);
  replicas[0]?.query("q".repeat(4_000));
  expect(replicas[0]?.origin.asked[0]?.query.buffer.byteLength).toBeCloseTo(4_000, -2);
});
