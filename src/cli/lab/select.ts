import { UsageError } from "../usage.ts";

/**
 * The tests that `names` select: all of a part, or all whose names contain a text. Letter case
 * does not matter, and 2A to 2D stand for 3A to 3D. Without names, all are selected.
 * @param prefersWhole whether a whole name selects that test alone, although another name contains it.
 * @throws UsageError for a name that selects none.
 */
export function select<Test extends { readonly name: string; readonly part: string }>(
  tests: readonly Test[],
  names: readonly string[],
  prefersWhole = false,
): readonly Test[] {
  const selected = names.flatMap((name) => {
    const text = name.toLowerCase().replace(/2(?=[a-d]$)/, "3");
    const whole = tests.find((test) => test.name.toLowerCase() === text);
    if (prefersWhole && whole !== undefined) return [whole];
    const found = tests.filter((test) => test.name.toLowerCase().includes(text) || test.part.toLowerCase() === text);
    if (found.length === 0) throw new UsageError(`no lab test matches "${name}"; \`lab --help\` lists them`);
    return found;
  });
  return tests.filter((test) => names.length === 0 || selected.includes(test));
}
