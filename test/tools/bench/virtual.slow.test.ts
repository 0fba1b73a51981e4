import { expect, test } from "vitest";
import { LONG_MS } from "./run-benches.ts";
import { bench } from "./run-command.ts";

const BRIEFLY = "--quick --rate 100 --seconds 0.5 --drop 0.05".split(" ");

test("two commands with --virtual give equal results", { timeout: LONG_MS }, () => {
  const first = bench(["--virtual", "latency", "failover", "--trials", "2"], undefined, BRIEFLY);
  expect(first.status, first.output).toBe(0);
  expect(first.results.map(({ bench }) => bench)).toEqual(["latency", "failover", "failover", "failover"]);
  expect(bench(["latency", "failover", "--trials", "2", "--virtual"], undefined, BRIEFLY).results).toEqual(
    first.results,
  );
});

test.each(["throughput", "latency reads"])("--virtual is refused for %s", (line) => {
  const names = line.split(" ");
  const { status, output } = bench([...names, "--virtual"], undefined, []);
  expect(status).toBe(2);
  expect(output).toContain(`--virtual is not an option of ${names.at(-1)}`);
  expect(output).toContain("latency, failover");
});
