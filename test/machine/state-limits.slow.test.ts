import { constants } from "node:buffer";
import { expect, it } from "vitest";
import { takeSnapshot } from "../../src/machine/contract/snapshots.ts";
import { factoryOf } from "../../src/machine/loading/load.ts";
import type { StateMachine, StateMachineClass } from "../../src/machine/state-machine.ts";

const MAX_MEMBERS = 2 ** 24;
const ADVICE = "in replicated objects, or in the durable map";

class Numbers {
  state: unknown = new Set();

  apply(count: number): void {
    for (let number = 0; number < count; number++) (this.state as Set<number>).add(number);
  }
}

async function load(): Promise<Required<StateMachine> & Numbers> {
  return (await factoryOf(Numbers as StateMachineClass, "m", undefined, []))() as Required<StateMachine> & Numbers;
}

it.each<[excess: string, make: () => unknown]>([
  ["more than 16,777,216 objects", () => Array.from({ length: MAX_MEMBERS }, () => [])],
  ["a string", () => ({ text: "x".repeat(constants.MAX_STRING_LENGTH) })],
  // V8 could write this one, but not read it.
  ["a string", () => ({ text: "é".repeat(constants.MAX_STRING_LENGTH / 2) })],
  ["a string, a typed array", () => ({ bytes: new Uint8Array(400 << 20) })],
])("a snapshot fails with advice for %s, and works once that is gone", { timeout: 120_000 }, async (excess, make) => {
  const machine = await load();
  machine.state = make();
  expect(() => [...takeSnapshot(machine)]).toThrow(new RegExp(`too large for a snapshot: it has ${excess}.*${ADVICE}`));
  machine.state = [1];
  expect(Buffer.concat([...takeSnapshot(machine)]).toString()).toMatch(/\n\[\[1\]\]$/);
});

it("a command that overfills a Set fails with advice", { timeout: 120_000 }, async () => {
  const machine = await load();
  expect(() => machine.apply(MAX_MEMBERS + 1)).toThrow(ADVICE);
});
