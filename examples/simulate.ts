import { SimulationError, simulate } from "flotilla/testing";

// Plays up to 200 seeds, until one finds the bug in this state machine.
const machine = new URL("./tickets-machine.ts", import.meta.url);
try {
  await simulate({ machine, seeds: [1, 200], forMs: 10_000 });
} catch (error) {
  if (!(error instanceof SimulationError)) throw error;
  // The first failure is shrunk to the steps or faults that it needs.
  for (const { seed, result, replay, faults, trace } of error.report.failures.slice(0, 1)) {
    console.log(`seed ${seed}: ${result.violation?.message}`);
    console.log([...faults, ...trace].join("\n"));
    console.log(`flotilla simulate --machine examples/tickets-machine.ts ${replay}`);
  }
}
