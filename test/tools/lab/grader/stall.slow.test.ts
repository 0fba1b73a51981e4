import type { AppendEntriesArgs, Environment } from "flotilla/testing";
import { describe, expect, test } from "vitest";
import { tests } from "../../../../src/tools/lab/grader/tests.ts";
import type { SolutionClass } from "../../../../src/tools/testing/lab-solution.ts";
import { isSoak } from "../../../built/seed.ts";
import { edited } from "./fixtures/edited.ts";
import Plain from "./fixtures/plain.ts";

const FINDING = /No connected peer|has rejected/;

class NeverVotes extends Plain {
  override requestVote() {
    return { term: this.getState().term, voteGranted: false };
  }
}

/** Takes heartbeats, but no entry after `index`. */
const refusingAfter = (index: number) =>
  class extends Plain {
    override appendEntries(args: AppendEntriesArgs) {
      if (args.entries.every((entry) => entry.index <= index)) return super.appendEntries(args);
      return { ...super.appendEntries({ ...args, entries: [] }), success: false };
    }
  };

class GivesNoHint extends Plain {
  override appendEntries(args: AppendEntriesArgs) {
    const { term, success } = super.appendEntries(args);
    return { term, success };
  }
}

class KeepsLeaderInPlace extends Plain {
  override appendEntries(args: AppendEntriesArgs) {
    return { ...super.appendEntries(args), conflictIndex: args.prevLogIndex + 1 };
  }
}

class NeverCommits extends GivesNoHint {
  override appendEntries(args: AppendEntriesArgs) {
    return super.appendEntries({ ...args, leaderCommit: 0 });
  }
}

/** Delays the leader's reaction to a rejection. */
function retryingAfter(ms: number, Class: typeof Plain) {
  return class extends Class {
    constructor(env: Environment) {
      const call: Environment["call"] = async (to, method, args) => {
        const reply = await env.call(to, method, args);
        if (Object(reply).success === false) await new Promise((resolve) => setTimeout(resolve, ms));
        return reply;
      };
      super({ ...env, call });
    }
  };
}

describe.each(isSoak() ? [1, 2] : [1])("the diagnosis of a stall, with seed %i", (seed) => {
  async function failureOf(name: string, Class: SolutionClass) {
    const trial = await tests.find((one) => one.name === name)?.grade(seed, (sandbox) => sandbox.run(Class));
    expect(trial).toBeDefined();
    return trial?.failure && `${trial.failure.rule}\n${trial.failure.message}`;
  }

  test("finds that there is no leader, although the test waits for a command", async () => {
    const text = await failureOf("BasicAgree3B", NeverVotes);
    expect(text).toMatch(/^§5\.2.*the leader for the last 10\.\d s.*: 0 granted, [1-9]\d+ refused/s);
    expect(text).toMatch(/peer \d: candidate in term \d+, last entry seen 0\/t0, applied 0/);
  });

  test.each([
    [0, /refuses even prevLogIndex 0/],
    [2, /refuses even the previous entry 2\/t/],
  ])("finds a follower that refuses entries after index %i", async (index, expected) => {
    const text = await failureOf("BasicAgree3B", retryingAfter(300, refusingAfter(index)));
    expect(text).toMatch(expected);
    expect(text).toMatch(new RegExp(`leader in term \\d+, last entry seen ${index + 1}/t\\d+, applied ${index}`));
  });

  test("finds the refusal behind a leader's endless retries", async () => {
    expect(await failureOf("BasicAgree3B", refusingAfter(2))).toMatch(/^§5\.3.*endless loop.*refuses even/s);
  });

  test("finds a leader that goes back by one entry at a time, if that is too slow", async () => {
    expect(await failureOf("Backup3B", GivesNoHint)).toBeUndefined();
    expect(await failureOf("Backup3B", retryingAfter(300, GivesNoHint))).toMatch(/one entry at a time.*, cut off/s);
  });

  test("does not blame a follower for a leader that never goes back", async () => {
    expect(await failureOf("Backup3B", retryingAfter(300, KeepsLeaderInPlace))).toContain("must go back further");
  });

  test("shows only the peers if the cause is another", async () => {
    const text = await failureOf("BasicAgree3B", NeverCommits);
    expect(text).toMatch(/follower in term \d+, last entry seen 1\/t\d+, applied 0/);
    expect(text).not.toMatch(FINDING);
  });
});

/** @param enough the text of a failure after which only the soak tries the remaining seeds. */
async function failuresOf(
  name: string,
  edits: Parameters<typeof edited>[0],
  seeds: number,
  enough?: string,
): Promise<string[]> {
  const test = tests.find((one) => one.name === name);
  const Class = edited(edits)();
  const failures: string[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure } = (await test?.grade(seed, (sandbox) => sandbox.run(Class))) ?? {};
    if (failure !== undefined) failures.push(`${failure.rule}\n${failure.message}`);
    if (!isSoak() && enough !== undefined && failures.at(-1)?.includes(enough)) break;
  }
  expect(failures.length).toBeGreaterThan(0);
  return failures;
}

const AWAITS_HEARTBEATS = [
  ["this.sendTimer = setTimeout(() => {", "this.sendTimer = setTimeout(async () => {"],
  [
    "for (const peer of this.others) void this.replicate(peer);",
    "await Promise.all(this.others.map((peer) => this.replicate(peer)));",
  ],
] as const;

test("an old leader that awaits its heartbeats is not blamed for its votes", async () => {
  for (const text of await failuresOf("ReElection3A", AWAITS_HEARTBEATS, 100)) {
    expect(text).not.toContain("votes of a majority");
    expect(text).toMatch(/still leads term \d+.*Its last request was at.* was open\..*peer 0: /s);
  }
});

test("a test that reaches its time limit names the leader that waits, the peers and the step", async () => {
  const failures = await failuresOf("SnapshotInstallUnreliable3D", AWAITS_HEARTBEATS, 8, "did not finish");
  expect(failures.some((text) => text.includes("did not finish in 120 seconds"))).toBe(true);
  for (const text of failures) expect(text).toMatch(/led term.* was open\..*peer 2: .*The test's step/s);
});

test("a leader with rare heartbeats is not said to wait", async () => {
  const edits = [
    ["HEARTBEAT_MS = 100", "HEARTBEAT_MS = 700"],
    ["ELECTION_MS = 300", "ELECTION_MS = 1500"],
    ["this.commit(Math.min(args.leaderCommit,", "if (args.term < 3) $&"],
  ] as const;
  for (const text of await failuresOf("Figure8Unreliable3C", edits, isSoak() ? 3 : 1))
    expect(text).not.toContain("was open");
});

const ASKS = "for (const peer of this.others) void this.askForVote(peer);";
const WINS = "if (this.votes.size > this.env.peers / 2) this.lead();";

test.each([
  [
    "awaits all votes",
    /had a majority in term \d+ at .*, but did not lead while its requestVote/,
    `const { term } = this; Promise.all(this.others.map((peer) => this.askForVote(peer))).then(() => {
      if (this.term === term && this.role === "candidate") ${WINS} });`,
  ],
  [
    "asks one peer after another",
    /but did not (ask peer \d|lead) while its requestVote/,
    `(async () => { const { term } = this; for (const peer of this.others) {
      if (this.term !== term || this.role !== "candidate") return;
      await this.askForVote(peer); if (this.role === "candidate") ${WINS} } })();`,
  ],
])("a candidate that %s is named", async (_, expected, code) => {
  const edits = [
    [WINS, ""],
    [ASKS, code],
  ] as const;
  for (const text of await failuresOf("ManyElections3A", edits, 10)) expect(text).toMatch(expected);
});

test.each(["return this.replicate(peer);", ""])(
  "a leader that decrements nextIndex at every rejection is diagnosed, with the retry %j",
  { timeout: 120_000 },
  async (retry) => {
    const edits = [
      [
        "if (this.nextIndex[peer] !== prevLogIndex + 1) return;",
        `this.nextIndex[peer] = Math.max(1, this.nextIndex[peer] - 1); ${retry} return;`,
      ],
    ] as const;
    for (const text of await failuresOf("Figure8Unreliable3C", edits, 4, "one entry at a time"))
      expect(text).toContain("one entry at a time");
  },
);
