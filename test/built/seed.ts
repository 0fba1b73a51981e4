/** What FLOTILLA_TEST_SEED names, if it is set: a first seed (`42`), or a range (`1-500`). */
function chosenSeeds({ FLOTILLA_TEST_SEED: chosen }: NodeJS.ProcessEnv): { first?: number; count?: number } {
  if (!chosen) return {};
  const [, first, last] = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(chosen) ?? [];
  const count = Number(last ?? first) - Number(first) + 1;
  if (count > 0) return { first: Number(first), ...(last && { count }) };
  throw new Error(`FLOTILLA_TEST_SEED: expected a number such as 42 or a range such as 1-500, got "${chosen}"`);
}

/** For a test with one case for each seed: `count` seeds from `first` on, as far as FLOTILLA_TEST_SEED names no others. */
export function seeds(count: number, first = 1, env = process.env): number[] {
  const chosen = { first, count, ...chosenSeeds(env) };
  return Array.from({ length: chosen.count }, (_, at) => chosen.first + at);
}

/** The seed of a random test. It is 1, so that no commit fails by chance, and another one in each turn of the soak. */
export function soakSeed(env = process.env): number {
  return chosenSeeds(env).first ?? 1;
}

/** Whether this is a turn of the soak, or was given a seed as one. Such a run has time for every case. */
export function isSoak(env = process.env): boolean {
  return chosenSeeds(env).first !== undefined;
}
