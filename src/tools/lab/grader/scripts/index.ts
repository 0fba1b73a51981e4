import type { Test } from "../sandbox.ts";
import { elections } from "./elections.ts";
import { persistence } from "./persistence.ts";
import { replication } from "./replication.ts";
import { situations } from "./situations.ts";
import { snapshots } from "./snapshots.ts";
import { type Script, Stage } from "./stage.ts";
import { timer } from "./timer.ts";
import { Unreached } from "./unreached.ts";

/** The virtual time for each case of a script. */
const CASE_MS = 120_000;

function testsOf(part: Test["part"], list: readonly Script[]): Test[] {
  return list.map(({ name, title, rule, peers = 3, cases = 1, play }) => ({
    name: name + part,
    title,
    part,
    peers,
    maxMs: cases * CASE_MS,
    async run(sandbox) {
      try {
        await play(new Stage(sandbox, rule));
      } catch (thrown) {
        if (!(thrown instanceof Unreached)) throw thrown;
        sandbox.spoil(`the peer ${thrown.message}`);
      }
    },
  }));
}

/** The checks of single rules, with one real peer. Each needs only its own part of a solution, and those before it. */
export const scripts: readonly Test[] = [
  ...testsOf("3A", [...elections, ...timer]),
  ...testsOf("3B", [...replication, ...situations["3B"]]),
  ...testsOf("3C", [...persistence, ...situations["3C"]]),
  ...testsOf("3D", [...snapshots, ...situations["3D"]]),
];
