import { describe, expect, inject, it } from "vitest";
import { scripts } from "../../../../src/tools/lab/grader/scripts/index.ts";
import { edited } from "./fixtures/edited.ts";
import { STYLES } from "./fixtures/styles.ts";
import { type Load, play } from "./play-script.ts";

async function fixture(name: string, settings?: object): Promise<Load> {
  const { withSettings } = await import(new URL(`fixtures/${name}`, import.meta.url).href);
  return () => withSettings(settings);
}

async function expectPasses(load: Load): Promise<void> {
  for (const script of scripts) {
    const { failure, hasVerdict } = await play(script, load, inject("seed"));
    expect.soft({ message: failure?.message, hasVerdict }, script.name).toEqual({ hasVerdict: true });
  }
}

/** Two requests take it almost as long as its shortest election timeout. */
const SLOW = { electionMs: 150, handlerMs: 30, saveMs: 40, applyMs: 300 };

describe("a correct solution", () => {
  it.each<[string, object]>([
    ["loops.ts", {}],
    ["loops.ts", SLOW],
    ["loops.ts", { electionMs: 2000, handlerMs: 0, saveMs: 10, applyMs: 100 }],
    ["ticks.js", {}],
    ["ticks.js", { electionMs: 150, maxEntries: 1, sendsAtHeartbeats: true }],
    ["ticks.js", { electionMs: 3000, maxEntries: 1 }],
  ])("passes every script: %s with %o", async (name, settings) => {
    await expectPasses(await fixture(name, settings));
  });

  it.each(Object.entries(STYLES))("passes every script if it %s", (_, edits) => expectPasses(edited(edits)));

  it("spoils no script by campaigning while it rejects a deposed leader", async () => {
    const load = await fixture("loops.ts", SLOW);
    for (const script of scripts.filter(({ name }) => name === "CompactedLog3D")) {
      for (let seed = 0; seed < 20; seed++) {
        expect(await play(script, load, seed), `seed ${seed}`).toMatchObject({ failure: undefined, attempt: 0 });
      }
    }
    expect.assertions(20);
  });
});
