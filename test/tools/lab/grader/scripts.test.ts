import { describe, expect, it } from "vitest";
import type { LabEvent } from "../../../../src/tools/lab/grader/events.ts";
import type { Test } from "../../../../src/tools/lab/grader/sandbox.ts";
import { DUTIES } from "../../../../src/tools/lab/grader/scripts/duties.ts";
import { scripts } from "../../../../src/tools/lab/grader/scripts/index.ts";
import { edited } from "./fixtures/edited.ts";
import { STRUCTURES } from "./fixtures/interleavings.ts";
import { type Edit, MUTANTS } from "./fixtures/mutants.ts";
import Plain from "./fixtures/plain.ts";
import { VARIATIONS } from "./fixtures/variations.ts";
import { play } from "./play-script.ts";

const SEEDS = [0, 1, 2];

describe("a correct solution", () => {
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

  it("fails no script with Pre-Vote, which the played peers do not know", async () => {
    const load = edited(STRUCTURES["has Pre-Vote"] as Edit[]);
    for (const script of scripts) expect.soft((await play(script, load, 0)).failure, script.name).toBeUndefined();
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
    const mutants = [
      ...Object.entries(MUTANTS[script.name] ?? {}),
      ...VARIATIONS.filter(([, name]) => name === script.name).map(([mistake, , , edits]) => [mistake, edits] as const),
    ];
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

it.each(VARIATIONS)("the first failure in its part names a peer that %s", async (_, name, says, edits) => {
  const load = edited(edits);
  for (const script of scripts.filter(({ part }) => name.endsWith(part))) {
    const { failure } = await play(script, load, 0);
    if (failure !== undefined) return expect(`${failure.rule} ${failure.message}`).toMatch(says);
  }
  expect.unreachable("it passes every script");
});

it.each(["3A", "3B", "3C", "3D"])("no script of %s blames a leader's no-op on another rule", async (part) => {
  for (const [, , , edits] of VARIATIONS.filter(([mistake]) => mistake.includes("no-op"))) {
    const load = edited(edits);
    const rules = new Set<string | undefined>();
    for (const script of scripts.filter((one) => one.part === part)) {
      const { failure } = await play(script, load, 0);
      if (failure !== undefined) rules.add(failure.rule);
    }
    expect([...rules]).toEqual([expect.stringContaining("no-op")]);
  }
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
