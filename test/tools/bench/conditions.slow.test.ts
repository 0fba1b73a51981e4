import { describe, expect, test } from "vitest";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import { compiled } from "../../built/compiled.ts";
import { LONG_MS, run } from "./run-benches.ts";
import { bench } from "./run-command.ts";

// These check only lower bounds, which a busy machine cannot break. A timer may fire a millisecond early.

const BRIEFLY = { seconds: "0.2", "warm-up": "0" };

async function resultsOf(name: string, flags: Readonly<Record<string, string>>) {
  const { document } = await run(
    BENCHES.filter((one) => one.name === name),
    flags,
  );
  expect(document.skipped).toEqual([]);
  return document.results;
}

describe("on threads", { timeout: LONG_MS }, () => {
  test("throughput waits for slow disks, on the direct route", async () => {
    const [row, ...others] = await resultsOf("throughput", { ...BRIEFLY, outstanding: "1", "disk-ms": "20" });
    expect(others).toEqual([]);
    expect(row).toMatchObject({ series: "flotilla", parameters: { peers: 3, diskMs: 20 } });
    expect(row?.figures["p50 ms"]?.median).toBeGreaterThan(19);
  });

  test("reads wait for a round trip, and the row without a delay is routed too", async () => {
    const flags = { ...BRIEFLY, peers: "2", outstanding: "1", ways: "leader", "delay-ms": "0,10" };
    const rows = await resultsOf("reads", flags);
    expect(rows).toMatchObject([0, 10].map((delayMs) => ({ series: "flotilla, routed", parameters: { delayMs } })));
    expect(rows[1]?.figures["p50 ms"]?.median).toBeGreaterThan(17);
    expect(rows.map(({ notes }) => notes?.join().includes("no lease"))).toEqual([false, true]);
  });

  test("latency includes a round trip", async () => {
    const flags = { ...BRIEFLY, peers: "2", rate: "100", "state-mb": "0.01", "delay-ms": "10" };
    const rows = await resultsOf("latency", flags);
    expect(rows).toHaveLength(2);
    for (const { figures } of rows) expect(figures["p50 ms"]?.median).toBeGreaterThan(17);
  });

  test("failover includes the round trips of an election and of a commit", async () => {
    const [row] = await resultsOf("failover", { faults: "transfer", trials: "1", "delay-ms": "20" });
    expect(row?.parameters).toMatchObject({ delayMs: 20 });
    expect(row?.figures["max ms"]?.median).toBeGreaterThan(75);
  });

  test("a user's machine waits for slow disks", () => {
    const machine = compiled("test/fixtures/refusing-machine.ts");
    const { status, output, results } = bench(
      ["--machine", machine, "--disk-ms", "20"],
      "export const command = () => 1;",
    );
    expect(status, output).toBe(0);
    expect(results[0]?.parameters).toMatchObject({ diskMs: 20 });
    expect(results[0]?.figures["p50 ms"]?.median).toBeGreaterThan(19);
  });
});
