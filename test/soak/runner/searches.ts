import { testsReaching } from "../../built/test-files.ts";
import { whyNoSurroundings } from "../../fixtures/surroundings.ts";

/** A program that draws its cases from a seed. */
export type Search =
  | { readonly kind: "test"; readonly file: string }
  | { readonly kind: "script"; readonly file: string; readonly args: (seed: number) => string };

/** Code that plays a whole run for each seed. */
const PLAYS_RUNS = /\bfrom "[./]+\/built\/seed\.ts"/;

/** Other code that depends on the seed, such as a property test. */
const DRAWS = /\binject\("seed"\)|\bfrom "fast-check"/;

/** The searches that no test runs, with the arguments for one turn. The last one needs root. */
const SCRIPTS: Readonly<Record<string, (seed: number) => string>> = {
  "src/cli/main.ts": (seed) => `simulate --seeds ${seed}..${seed + 19} --threads 1`,
  "test/soak/bookings.ts": (seed) => `--seed ${seed} --minutes 0.5`,
  "test/soak/healing.ts": (seed) => `--seed ${seed} --minutes 0.3${seed % 2 === 0 ? " --durable" : ""}`,
  "test/soak/hosts.ts": (seed) => `--seed ${seed} --minutes 0.5`,
  ...(whyNoSurroundings() === undefined && { "test/soak/shared-directory.ts": (seed) => `--seed ${seed} --times 1` }),
};

/**
 * All searches of the repository at `root`. Those that play whole runs come first, since they find the most. Otherwise
 * the order is random, so that short soaks do not always miss the same ones.
 */
export function findSearches(root: string): Search[] {
  const runs = testsWith(root, PLAYS_RUNS);
  const others = testsWith(root, DRAWS).filter((file) => !runs.includes(file));
  const scripts = Object.entries(SCRIPTS).map(([file, args]): Search => ({ kind: "script", file, args }));
  const testOf = (file: string): Search => ({ kind: "test", file });
  return [...shuffled([...runs.map(testOf), ...scripts]), ...shuffled(others.map(testOf))];
}

/** A short name, such as `services/object/deploys/deploys`. */
export function nameOf({ file }: Search): string {
  return file === "src/cli/main.ts" ? "simulator" : file.replace(/^test\/|(\.slow)?(\.test)?\.ts$/g, "");
}

/**
 * The searches whose name or path contains one of `wanted`, if any are given, and none of `skipped`.
 * @throws if a word matches no search, or no search remains.
 */
export function select(all: readonly Search[], wanted: readonly string[], skipped: readonly string[]): Search[] {
  const matching = (word: string) => {
    const part = word.trim().toLowerCase().replaceAll("\\", "/").replace(/^\.\//, "");
    const found = all.filter((search) => nameOf(search).includes(part) || search.file.includes(part));
    if (found.length === 0) throw new Error(`no search matches "${word}". --list shows their names`);
    return found;
  };
  const included = wanted.length === 0 ? all : wanted.flatMap(matching);
  const excluded = skipped.flatMap(matching);
  const selected = all.filter((search) => included.includes(search) && !excluded.includes(search));
  if (selected.length === 0) throw new Error("--skip leaves no search");
  return selected;
}

/** The tests in `test/built` are left out, since seeds are their subject. */
function testsWith(root: string, code: RegExp): string[] {
  return testsReaching(root, [code])
    .filter(({ path, reaches }) => reaches && !path.startsWith("test/built/"))
    .map(({ path }) => path);
}

function shuffled(searches: readonly Search[]): Search[] {
  return searches
    .map((search) => ({ search, rank: Math.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ search }) => search);
}
