import { join } from "node:path";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import type * as testingEntry from "../../src/tools/testing/index.ts";
import { listOf, PATIENT } from "./data.ts";
import { clientOf } from "./map-cases.ts";
import { type Cases, node } from "./trial.ts";

const SOLUTIONS = "test/tools/lab/grader/fixtures";

/** The text of a history in which the calls of five clients overlap. */
function historyOf(calls: readonly object[]): string {
  const timed = calls.map((call, at) => ({ client: at % 5, call: at * 10, return: at * 10 + 25, ...call }));
  return timed.map((call) => JSON.stringify(call)).join("\n");
}

export const TOOL_CASES: Cases = {
  async checker(trial) {
    const count = trial.size(20_000);
    const check = (name: string, calls: readonly object[]) => {
      const file = trial.file(name, historyOf(calls));
      return () => trial.command("check", file);
    };
    const putOrGet = (at: number) =>
      at % 2 === 0 ? { op: "put", key: "k", value: `${at}` } : { op: "get", key: "k", output: `${at - 1}` };
    const plain = await trial.baseline("puts and gets", check("plain", listOf(count, putOrGet)));
    const values = listOf(count, (at) => `${at} `);
    const appends = values.map((value) => ({ op: "append", key: "k", value }));
    const read = { op: "get", key: "k", output: values.join("") };
    await trial.measure(`check ${count} appends`, plain, check("appends", [...appends, read]));
  },

  async "test-clusters"(trial) {
    const { spawnCluster, simulateCluster } = await trial.load<typeof testingEntry>("tools/testing/index");
    const count = trial.size(500);
    const starts = {
      "Supervisor.start": () => trial.flotilla.Supervisor.start({ directory: trial.path("data") }),
      spawnCluster: () => spawnCluster(),
      simulateCluster: () => simulateCluster({ seed: 1 }),
    };
    const test = (kind: keyof typeof starts, puts: number) => async () => {
      await using cluster = await starts[kind]();
      const kv = await clientOf(trial, cluster);
      await forEachIndex(puts, 1, (at) => kv.put(`k${at}`, "x".repeat(1_000), PATIENT));
    };
    for (const [what, puts] of Object.entries({ "one put": 1, [`${count} puts of 1 KB`]: count })) {
      const real = await trial.baseline("Supervisor.start", test("Supervisor.start", puts));
      for (const kind of ["spawnCluster", "simulateCluster"] as const) {
        await trial.measure(`${kind} with ${what}`, real, test(kind, puts));
      }
    }
  },

  async graders(trial) {
    const empty = await trial.baseline("a start of Node.js", () => node("--eval", ""));
    const tests = [
      ["--raft", "plain.ts", "BasicAgree3B"],
      ["--raft", "plain.ts", "Figure8Unreliable3C"],
      ["--raft", "plain.ts", "SnapshotInstallUnCrash3D"],
      ["--kv", "kv/plain.ts", "Basic4A"],
      ["--kv", "kv/plain.ts", "SnapshotUnreliableRecover4B"],
    ] as const;
    for (const [flag, solution, test] of tests.slice(0, trial.size(tests.length))) {
      const file = join(trial.setup.checkout, SOLUTIONS, solution);
      await trial.measure(`lab ${flag} ${test}`, empty, () => trial.command("lab", flag, file, test, "--seed", "1"));
    }
  },
};
