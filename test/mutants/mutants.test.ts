import { describe, expect, it } from "vitest";
import { MUTANTS } from "./mutants.ts";
import { type Mutant, type Mutated, mutate } from "./mutate.ts";
import { compileErrors, readSources } from "./plant.ts";

const sources = readSources();

/** Empty if the mutant does not match, which a test of its own reports. */
function tryMutate(mutant: Mutant): (Mutated & { readonly name: string })[] {
  try {
    return [{ name: mutant.name, ...mutate(mutant, sources) }];
  } catch {
    return [];
  }
}

describe("the mutants", () => {
  it("are at least sixty, with distinct names", () => {
    expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
    expect(MUTANTS.length).toBeGreaterThanOrEqual(60);
  });

  it.each(MUTANTS)("$name: matches one place in the source", (mutant) => {
    expect(() => mutate(mutant, sources)).not.toThrow();
  });

  it("compile, so that none is found merely because it crashes", () => {
    const mutated = MUTANTS.flatMap(tryMutate);
    const errors = compileErrors(mutated).flatMap((lines, at) =>
      lines.map((line) => `"${mutated[at]?.name}": ${line}`),
    );
    expect(errors, "these replacements no longer fit the source; update them in mutants.ts").toEqual([]);
  });

  it("do not compile if they use a variable, property or private field that no longer exists", () => {
    const withBody = (body: string) => ({
      file: "src/example.ts",
      source: `export class Log { #last = 0; next(state: { term: number }) { return ${body}; } }`,
    });
    const bodies = ["state.term + this.#last", "old.term", "state.epoch", "this.#previous"];
    expect(compileErrors(bodies.map(withBody))).toEqual([
      [],
      [expect.stringContaining("'old'")],
      [expect.stringContaining("'epoch'")],
      [expect.stringContaining("'#previous'")],
    ]);
  });
});
