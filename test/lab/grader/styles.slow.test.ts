import { describe, expect, inject, it } from "vitest";
import { scripts } from "../../../src/lab/grader/scripts/index.ts";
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

describe("a correct solution", () => {
  it.each<[string, object]>([
    ["loops.ts", {}],
    ["loops.ts", { electionMs: 150, handlerMs: 30, saveMs: 40, applyMs: 300 }],
    ["loops.ts", { electionMs: 2000, handlerMs: 0, saveMs: 10, applyMs: 100 }],
    ["ticks.js", {}],
    ["ticks.js", { electionMs: 150, maxEntries: 1, sendsAtHeartbeats: true }],
    ["ticks.js", { electionMs: 3000, maxEntries: 1 }],
  ])("passes every script: %s with %o", async (name, settings) => {
    await expectPasses(await fixture(name, settings));
  });

  it.each(Object.entries(STYLES))("passes every script if it %s", (_, edits) => expectPasses(edited(edits)));
});
