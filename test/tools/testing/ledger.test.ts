import { expect, test } from "vitest";
import Ledger, { type Command } from "../../../examples/ledger-machine.ts";
import { MemoryState } from "../../../src/tools/testing/index.ts";

test("a transfer without funds changes nothing", () => {
  const ledger = new Ledger();
  const state = new MemoryState();
  const context = { index: 1, term: 1, time: Date.UTC(2026, 0), version: ledger.version };
  const apply = (command: Command) => state.change((writer) => ledger.apply(command, context, writer));

  apply({ from: "bank", to: "ada", amount: 5 });
  expect(() => apply({ from: "ada", to: "bob", amount: 8 })).toThrow("ada would have -3");
  expect(ledger.query("", state)).toEqual({ ada: 5, bank: -5 });
});
