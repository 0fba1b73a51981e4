import { expect, it } from "vitest";
import type { AppendEntriesReply, PreVote } from "../../../../../src/raft/message.ts";
import { Commits } from "../../../../../src/tools/testing/simulator/checks/commits.ts";
import { Stickiness } from "../../../../../src/tools/testing/simulator/checks/stickiness.ts";
import { Killed } from "../../../../../src/tools/testing/simulator/crash-points.ts";
import { CONFIGURATION, subject } from "./subject.ts";

const acknowledgement: AppendEntriesReply = {
  type: "AppendEntriesReply",
  term: 1,
  round: 1,
  success: true,
  prevLogIndex: 1,
  matchIndex: 3,
  conflictIndex: 0,
  conflictTerm: -1,
};
const question: PreVote = { type: "PreVote", term: 2, lastLogIndex: 3, lastLogTerm: 1 };

it("a promise binds the process that made it and later ones of the peer, but not an older process that lost its disk", () => {
  const stickiness = new Stickiness(100);
  stickiness.leads({ ...subject(1, { role: "leader" }), id: "p2" });
  stickiness.sends(subject(2), "p2", acknowledgement);
  stickiness.sends(subject(1), "p3", question);
  for (const incarnation of [2, 3]) {
    expect(() => stickiness.sends(subject(incarnation), "p3", question)).toThrow("has promised p2 to wait 90 ms more");
  }
});

it("a promise to a leader whose death was reported binds nobody, even if that process is still running", () => {
  const stickiness = new Stickiness(100);
  const leader = (incarnation: number) => ({ ...subject(incarnation, { role: "leader" }), id: "p2" });
  stickiness.died(leader(1));
  stickiness.leads(leader(1));
  stickiness.sends(subject(1), "p2", acknowledgement);
  stickiness.sends(subject(1), "p3", question);
  stickiness.leads(leader(2));
  stickiness.sends(subject(1), "p2", acknowledgement);
  expect(() => stickiness.sends({ ...subject(1) }, "p3", question)).toThrow("has promised p2 to wait 90 ms more");
});

it("the checks skip commits of a process that has lost its disk if the entries can no longer be read", () => {
  const commits = new Commits(new Map(), () => {}, CONFIGURATION);
  const { log } = subject(1).raft;
  const read = () => {
    throw new Killed("idle");
  };
  commits.check(subject(1, { commitIndex: 3, log: { ...log, read } }));
  expect(commits.lastIndex).toBe(1);
});
