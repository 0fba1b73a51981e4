import { simulate } from "flotilla/testing";

// Simulates 200 clusters with faults, each for 10 seconds of virtual time, until one finds the bug in this state machine.
const machine = new URL("./tickets-machine.ts", import.meta.url);
const report = await simulate({ machine, seeds: [1, 200], forMs: 10_000 });

// The first failure was replayed with fewer and fewer faults. These are the ones that it needs.
const [failure] = report.failures;
if (failure !== undefined) {
  const { seed, result, replay, faults, trace } = failure;
  console.log(`seed ${seed}: ${result.violation?.message}`);
  console.log(faults.join("\n"));
  console.log(trace.join("\n"));
  console.log(`flotilla simulate --machine examples/tickets-machine.ts ${replay}`);
}
