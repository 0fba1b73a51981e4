import { spawnSync } from "node:child_process";

interface ChosenSeeds {
  readonly first: number;
  readonly last?: number;
  readonly isOpen?: boolean;
}

/** What FLOTILLA_TEST_SEED names, if it is set: a seed (`42`), a range (`1-500`) or an open range (`42+`). */
function chosenSeeds({ FLOTILLA_TEST_SEED: chosen }: NodeJS.ProcessEnv): ChosenSeeds | undefined {
  if (!chosen) return undefined;
  if (/^\d{1,10}\+$/.test(chosen)) return { first: Number.parseInt(chosen, 10), isOpen: true };
  const [, first, last] = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(chosen) ?? [];
  if (Number(last ?? first) >= Number(first)) return { first: Number(first), ...(last && { last: Number(last) }) };
  throw new Error(`FLOTILLA_TEST_SEED: expected a number such as 42 or a range such as 1-500 or 42+, got "${chosen}"`);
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
 * An open range replaces only `first`. A single seed replaces nothing, so that it draws exactly what the commit with
 * that seed does.
 */
export function seeds(count: number, first = 1, env = process.env): number[] {
  const chosen = chosenSeeds(env);
  if (chosen?.isOpen) return range(chosen.first, count);
  return chosen?.last === undefined ? range(first, count) : range(chosen.first, chosen.last - chosen.first + 1);
}

/** The seed of a test that plays the same run on every commit, and another one in each turn of the soak. */
export function soakSeed(): number {
  return seeds(1)[0] as number;
}
