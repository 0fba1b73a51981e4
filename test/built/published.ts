import { testsReaching } from "./test-files.ts";

const PATH = /kill|attach|archive|power-loss/;
/** A kill, other than one that cleans up after a test. */
const KILL = /^(?!.*\bonTestFinished\().*\bSIGKILL\b/m;
const CODE = [KILL, /\battach: true\b/, /[{,]\s+archive:|[{,] archive(,| })|"--archive"/];

/**
 * The tests of kills, `attach` and the archive, by their path or by the code that they reach. They depend on how and
 * when threads and processes load, so they run the files that users get, without the code cache.
 * @returns paths relative to `root`.
 */
export function testsOfPublished(root: string): string[] {
  return testsReaching(root, CODE)
    .filter(({ path, reaches }) => reaches || PATH.test(path))
    .map(({ path }) => path);
}
