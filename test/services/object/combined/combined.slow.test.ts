import { expect, inject, test } from "vitest";
import { isSoak, seeds } from "../../../built/seed.ts";
import { generate } from "./generate.ts";
import { play } from "./play.ts";
import { shrink } from "./shrink.ts";

const SEEDS = seeds(isSoak() ? 15 : 6, inject("seed"));

/** Shrinking takes seconds, so only the first failure gets it. */
let hasShrunk = false;

test.each(SEEDS)("objects behave as plain instances with one list of timers: seed %i", async (seed) => {
  const history = generate(seed);
  const difference = await play(history);
  if (difference === undefined) return;
  if (hasShrunk) expect.fail(difference);
  hasShrunk = true;
  expect.fail(await shrink(history, difference));
});
