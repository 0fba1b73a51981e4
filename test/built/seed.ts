import { spawnSync } from "node:child_process";

/** What FLOTILLA_TEST_SEED names: one seed, as in `42`, or a range, as in `1-500`. Undefined if it is not set. */
function chosenSeeds({ FLOTILLA_TEST_SEED: chosen }: NodeJS.ProcessEnv): { first: number; last?: number } | undefined {
  if (!chosen) return undefined;
  const [, first, last] = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(chosen) ?? [];
  if (Number(last ?? first) >= Number(first)) return { first: Number(first), ...(last && { last: Number(last) }) };
  throw new Error(`FLOTILLA_TEST_SEED: expected a number such as 42 or a range such as 1-500, got "${chosen}"`);
}

function range(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/**
 * The seed of all randomised tests: the first that FLOTILLA_TEST_SEED names, else the first 28 bits of the commit's
 * hash, else 1. Each commit thus explores new cases, and running it again explores the same ones.
 */
export function chooseSeed(env = process.env, cwd = process.cwd()): number {
  const chosen = chosenSeeds(env)?.first;
  if (chosen !== undefined) return chosen;
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { cwd, env, encoding: "utf8" });
  return status === 0 ? Number.parseInt(stdout.slice(0, 7), 16) : 1;
}

/**
 * For a test with one case for each seed: the range that FLOTILLA_TEST_SEED names, else `count` seeds from `first` on.
 * A single seed does not replace them, so that it draws exactly what the commit with that seed does.
 */
export function seeds(count: number, first = 1, env = process.env): number[] {
  const chosen = chosenSeeds(env);
  return chosen?.last === undefined ? range(first, count) : range(chosen.first, chosen.last - chosen.first + 1);
}
