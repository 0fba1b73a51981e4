import { foldWords } from "../../tools/text/table.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { outputWidth } from "../output.ts";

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
    if (found.length > 0) return found;
    const known = foldWords(tests.map((test) => test.name).join(" "), outputWidth()).map((line) => line.trim());
    const labs = "With --raft alone the parts are 3A to 3D, and with --kv they are 4A and 4B.";
    throw new UsageError([`no lab test matches "${name}"; there are:`, ...known, labs].join("\n"));
  });
  return tests.filter((test) => names.length === 0 || selected.includes(test));
}

function matching<Test extends Named>(tests: readonly Test[], name: string, prefersWhole: boolean): readonly Test[] {
  const text = name.toLowerCase().replace(/2(?=[a-d]$)/, "3");
  const whole = tests.find((test) => test.name.toLowerCase() === text);
  if (prefersWhole && whole !== undefined) return [whole];
  const found = tests.filter((test) => test.name.toLowerCase().includes(text) || test.part.toLowerCase() === text);
  return found.length === 0 && /^test./.test(text) ? matching(tests, text.slice("test".length), true) : found;
}
