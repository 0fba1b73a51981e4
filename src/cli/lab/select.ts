import { scenarios } from "../../tools/lab/scenarios/index.ts";
import { foldWords, outputWidth } from "../table.ts";
import { UsageError } from "../usage.ts";

interface Named {
  readonly name: string;
  readonly part: string;
}

/**
 * The tests that `names` select: all of a part, or all whose names contain a text. Letter case
 * does not matter, 2A to 2D stand for 3A to 3D, and MIT's prefix "Test" is ignored. Without names, all are selected.
 * @param prefersWhole whether a whole name selects that test alone, although another name contains it.
 * @throws UsageError for a name that selects none.
 */
export function select<Test extends Named>(
  tests: readonly Test[],
  names: readonly string[],
  prefersWhole = false,
): readonly Test[] {
  const selected = names.flatMap((name) => {
    const found = matching(tests, name, prefersWhole);
    if (found.length === 0) throw new UsageError(`no lab test matches "${name}"; \`lab --help\` lists them`);
    return found;
  });
  return tests.filter((test) => names.length === 0 || selected.includes(test));
}

/**
 * Selects among the tests of a student's Raft, or of a student's service.
 * @throws UsageError for a name that selects none. It says so if the name is one of the other lab.
 */
export function selectGraded<Test extends Named>(
  graded: "raft" | "kv",
  tests: Readonly<Record<"raft" | "kv", readonly Test[]>>,
  names: readonly string[],
): readonly Test[] {
  for (const name of names) {
    const isIn = (lab: "raft" | "kv") => matching(tests[lab], name, true).length > 0;
    if (isIn(graded)) continue;
    if (isIn("kv")) throw new UsageError(`"${name}" is of lab 4, which needs --kv <file>; --init-kv kv.ts writes one`);
    if (isIn("raft")) throw new UsageError(`"${name}" is of lab 3, which needs --raft <file> without --kv`);
    if (matching(scenarios, name, true).length > 0) {
      throw new UsageError(`"${name}" tests only flotilla's own service; with --kv, the parts are 4A and 4B`);
    }
    const known = foldWords(tests[graded].map((test) => test.name).join(" "), outputWidth());
    throw new UsageError([`no lab test matches "${name}"; there are:`, ...known.map((line) => line.trim())].join("\n"));
  }
  return select(tests[graded], names, true);
}

function matching<Test extends Named>(tests: readonly Test[], name: string, prefersWhole: boolean): readonly Test[] {
  const text = name.toLowerCase().replace(/2(?=[a-d]$)/, "3");
  const whole = tests.find((test) => test.name.toLowerCase() === text);
  if (prefersWhole && whole !== undefined) return [whole];
  const found = tests.filter((test) => test.name.toLowerCase().includes(text) || test.part.toLowerCase() === text);
  return found.length === 0 && /^test./.test(text) ? matching(tests, text.slice("test".length), true) : found;
}
