import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import { describe, expect, inject, it } from "vitest";
import type { LabEvent } from "../../../src/testing/grader/events.ts";
import type { Test } from "../../../src/testing/grader/sandbox.ts";
import { DUTIES } from "../../../src/testing/grader/scripts/duties.ts";
import { scripts } from "../../../src/testing/grader/scripts/index.ts";
import type { SolutionClass } from "../../../src/testing/grader/solution.ts";
import { tryScript } from "../../../src/testing/grader/trial.ts";
import { MUTANTS } from "./fixtures/mutants.ts";
import Plain from "./fixtures/plain.ts";
import { STYLES } from "./fixtures/styles.ts";

const SEEDS = [0, 1, 2];
const PLAIN = readFileSync(new URL("fixtures/plain.ts", import.meta.url), "utf8");

/** Evaluates a solution. */
type Load = () => SolutionClass;

async function play(script: Test, load: Load, seed: number) {
  const { failure, sandbox } = await tryScript(script, seed, (one) => one.run(load(), async () => load()));
  return { failure, hasVerdict: sandbox.spoiltBy === undefined, events: sandbox.events, attempt: sandbox.attempt };
}

function edited(edits: readonly (readonly [string, string])[]): Load {
  let text = PLAIN;
  for (const [from, to] of edits) {
    expect(text.split(from), from).toHaveLength(2);
    text = text.replace(from, to);
  }
  const { code } = transformSync(text, { loader: "ts", format: "iife", globalName: "solution" });
  return new Function(`${code}; return solution.default;`) as Load;
}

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

  it.each(scripts)("reaches the end of $name, and needs nothing of a later part", async (script) => {
    const { failure, hasVerdict, events } = await play(script, () => Plain, 0);
    expect({ failure, hasVerdict }).toEqual({ failure: undefined, hasVerdict: true });
    const partOf = (event: LabEvent) => {
      if (event.kind === "note" && event.text.startsWith("snapshot")) return "3D";
      if (event.kind === "note" && event.text === "crashes") return "3C";
      if (event.kind === "request" && event.method === "installSnapshot") return "3D";
      const hasEntries = event.kind === "request" && event.method === "appendEntries" && event.args.entries.length > 0;
      return hasEntries || event.kind === "start" ? "3B" : "3A";
    };
    expect(events.filter((event) => partOf(event) > script.part)).toEqual([]);
  });

  it("may win the next election as soon as it is deposed", async () => {
    const Eager = edited([
      ["this.observe(installed.term);", "this.observe(installed.term); this.campaign();"],
      ["this.base = { index, term };\n    this.data = data;\n    this.persist();", "$& this.sendIn(0);"],
    ]);
    const script = scripts.find(({ name }) => name === "LaterSnapshotReply3D") as Test;
    expect(await play(script, Eager, 0)).toMatchObject({ failure: undefined, hasVerdict: true });
  });

  it("is not blamed when its own elections spoil a script", async () => {
    const Restless = edited([
      ["ELECTION_MS = 300", "ELECTION_MS = 20"],
      [
        "appendEntries(args: AppendEntriesArgs): AppendReply {",
        "async appendEntries(args) { await new Promise((resolve) => setTimeout(resolve, 25));",
      ],
    ]);
    const results = [];
    for (const script of scripts) results.push({ name: script.name, ...(await play(script, Restless, 0)) });
    expect(results.flatMap(({ name, failure }) => (failure ? [name, failure.message] : []))).toEqual([]);
    expect(results.some(({ hasVerdict }) => !hasVerdict)).toBe(true);
    expect(results.some(({ hasVerdict, attempt }) => hasVerdict && attempt > 0)).toBe(true);
  });
});

describe.each(scripts)("$name", (script) => {
  it("finds its mistakes, and names a rule", async () => {
    const mutants = Object.entries(MUTANTS[script.name] ?? {});
    expect(mutants).not.toEqual([]);
    for (const [mistake, edits] of mutants) {
      const load = edited(edits);
      for (const seed of SEEDS) {
        const { failure } = await play(script, load, seed);
        expect
          .soft(failure, `${mistake}, seed ${seed}`)
          .toMatchObject({ rule: expect.stringMatching(/^§\d/), peer: 0 });
      }
    }
  });
});

it.each(["EarlierTermCommit3B", "MatchIndex3B"])("the classic mistake of %s fails no earlier script", async (name) => {
  const load = edited(Object.values(MUTANTS[name] ?? {})[0] ?? []);
  const failing: string[] = [];
  for (const script of scripts) if ((await play(script, load, 0)).failure) failing.push(script.name);
  expect(failing[0]).toBe(name);
});

it("fails a class that does nothing in every script, and names the duty", async () => {
  class Idle {
    getState = () => ({ term: 0, isLeader: false });
    start = () => undefined;
    snapshot() {}
    requestVote = () => ({ term: 0, voteGranted: false });
    appendEntries = () => ({ term: 0, success: false });
    installSnapshot = () => ({ term: 0 });
  }
  for (const script of scripts) {
    const { failure } = await play(script, () => Idle, 0);
    expect.soft(Object.values(DUTIES), script.name).toContain(failure?.rule);
  }
});
