import { describe, expect, it } from "vitest";
import { runSearch, type Search, searches } from "../../../../src/tools/lab/grader/search/search.ts";
import { tests } from "../../../../src/tools/lab/grader/tests.ts";
import { edited } from "./fixtures/edited.ts";
import { MISTAKES, STRUCTURES } from "./fixtures/interleavings.ts";
import type { Edit } from "./fixtures/mutants.ts";
import { STYLES } from "./fixtures/styles.ts";

function search(part: string, edits: readonly Edit[], changes: Partial<Search> = {}) {
  const load = edited(edits);
  let Class = load();
  return runSearch(
    { ...(searches.find((one) => one.part === part) as Search), ...changes },
    1,
    (sandbox, reusesLoad) => {
      if (!reusesLoad) Class = load();
      return sandbox.run(Class);
    },
  );
}

describe("a search", { timeout: 60_000 }, () => {
  it.each(MISTAKES)("finds a peer that %s, and shrinks the run", async (_, part, message, edits) => {
    const { failure } = await search(part, edits);
    expect(failure).toMatchObject({ rule: expect.any(String), message: expect.stringMatching(message) });
    expect(Number(failure?.message.match(/takes (\d+) step/)?.[1])).toBeLessThan(25);
  });

  it.each(Object.entries(STRUCTURES))("passes a peer that %s", async (_, edits) => {
    const { failure, totals } = await search("3D", edits, { runs: 8 });
    expect(failure).toBeUndefined();
    expect(totals?.commands).toBeGreaterThan(0);
  });

  it("elects a leader among peers that refuse candidates until time has passed", async () => {
    const edits = STYLES["refuses candidates after every reset of its timer"] as Edit[];
    const { failure, sandbox } = await search("3A", edits, { steps: 30 });
    expect([failure, sandbox.spoiltBy]).toEqual([undefined, undefined]);
  });

  it("repeats a failure with the same seed", async () => {
    const run = () => search("3A", [[" || !isFree", ""]]);
    const [first, second] = [await run(), await run()];
    expect(first.failure).toBeDefined();
    expect(second.sandbox.events).toEqual(first.sandbox.events);
  });

  it.each([
    ["3A", "start(command: unknown) {"],
    ["3B", "if (state !== undefined) {"],
    ["3C", "snapshot(index: number, data: Uint8Array) {"],
  ])("of %s needs nothing of the next part", async (part, place) => {
    expect((await search(part, [[place, '$& throw new Error("to do");']], { runs: 5 })).failure).toBeUndefined();
  });

  it("blames no solution for what its module remembers of another run", async () => {
    const asserts: Edit[] = [
      ["const HEARTBEAT_MS", "const won = new Set(); $&"],
      ["private lead() {", '$& if (won.has(this.term)) throw new Error("two leaders"); won.add(this.term);'],
    ];
    expect((await search("3A", asserts, { runs: 5 })).failure).toBeUndefined();
  });

  it.each([
    ["candidateId: this.env.me,", "requestVote"],
    ["entries: this.after(prevLogIndex),", "appendEntries"],
  ])("has no verdict if a request has an extra field after %s", async (place, method) => {
    const { failure, sandbox } = await search("3A", [[place, '$& type: "request",']], { runs: 3 });
    expect(failure).toBeUndefined();
    expect(sandbox.spoiltBy).toContain(`${method} has the field \`type\``);
  });

  it("has no verdict on peers that do nothing", async () => {
    const { sandbox } = await search("3A", [["() => this.campaign()", "() => {}"]], { runs: 2 });
    expect(sandbox.spoiltBy).toBe("no peer became the leader");
  });
});

it("the monitor also watches the lab's tests", async () => {
  const Class = edited([["lastLogTerm: this.lastTerm()", "lastLogTerm: this.term"]])();
  const trial = await tests.find(({ name }) => name === "InitialElection3A")?.grade(1, (sandbox) => sandbox.run(Class));
  expect(trial?.failure?.message).toContain("sent 0/t1 as its last entry");
});
