import { spawnSync } from "node:child_process";

/**
 * The seed of all randomised tests: FLOTILLA_TEST_SEED if it is set, else the first 28 bits of the commit's hash, else
 * 1. Each commit thus explores new cases, and running it again explores the same ones.
 */
export function chooseSeed(env = process.env, cwd = process.cwd()): number {
  const { FLOTILLA_TEST_SEED: chosen } = env;
  if (chosen) {
    if (!/^\d{1,9}$/.test(chosen)) throw new Error(`FLOTILLA_TEST_SEED: expected up to nine digits, got "${chosen}"`);
    return Number(chosen);
  }
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { cwd, env, encoding: "utf8" });
  return status === 0 ? Number.parseInt(stdout.slice(0, 7), 16) : 1;
}
