import { describe, inject, test } from "vitest";
import { hashSeed } from "../../../src/base/random.ts";
import { runScenario, type Scenario, scenarios } from "../../../src/tools/lab/scenarios/index.ts";
import { seeds } from "../../built/seed.ts";

/** A little more than the scenario's own time limit, whose error message tells more. */
const TIMEOUT_MS = 150_000;

/**
 * Declares a part of the lab, or those of its tests that are chosen, as tests that run side by side, as most of their time is
 * waiting.
 */
export function declarePart(part: Scenario["part"], isChosen = (_name: string) => true): void {
  describe.concurrent(`The lab's part ${part}`, { timeout: TIMEOUT_MS }, () => {
    for (const scenario of scenarios) {
      if (scenario.part !== part || !isChosen(scenario.name)) continue;
      test(`${scenario.name}: ${scenario.title}`, async () => {
        for (const seed of seeds(1, hashSeed(inject("seed"), scenario.name))) await runScenario(scenario, { seed });
      });
    }
  });
}
