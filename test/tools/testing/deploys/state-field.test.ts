import { expect, test } from "vitest";
import { reportOf } from "../fixtures/report-of.ts";

const SHORT = { seeds: [1, 1], forMs: 1_000, solo: true, threads: 0, shrink: false } as const;

/** @param added what a command adds to the total. */
function wallet(members: string, added: string): string {
  const source = `export default class {
    ${members}
    apply({ cents }, { version }) { return (this.state.total += ${added}); }
  }
  export const simulation = { command: () => ({ cents: 25 }) };`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

async function failuresOf(members: string, added: string) {
  const from = wallet("version = 1; state = { total: 0 };", "cents");
  const machine = wallet(`version = 2; appliesSince = 1; ${members}`, added);
  const { failures } = await reportOf({ ...SHORT, machine, from });
  return failures.map(({ result }) => result.violation?.check);
}

test("a fee that old commands pay too is found in a machine with `state`", async () => {
  expect(await failuresOf("state = { total: 0 };", "cents - 1")).toEqual(["equal state after a deploy"]);
});

test.each([
  ["a fee for new commands", "state = { total: 0 };", "version < 2 ? cents : cents - 1"],
  ["a new key that a replay counts in", "state = { total: 0, count: 0 };", "(this.state.count++, cents)"],
  ["a migration that a replay lacks", "state = { total: 0 }; migrate() { this.state.since = 2; }", "cents"],
])("%s is no failure", async (_name, members, added) => {
  expect(await failuresOf(members, added)).toEqual([]);
});

test("a deploy that adds a key to a state with many cycles ends", async () => {
  const linked = `constructor() {
    this.state.nodes = Array.from({ length: 20 }, () => ({}));
    for (const node of this.state.nodes) node.links = [...this.state.nodes];
  }`;
  const from = wallet(`version = 1; state = { total: 0 }; ${linked}`, "cents");
  const machine = wallet(
    `version = 2; appliesSince = 1; state = { total: 0, count: 0 }; ${linked}`,
    "(this.state.count++, cents)",
  );
  expect((await reportOf({ ...SHORT, machine, from })).failures).toEqual([]);
});
