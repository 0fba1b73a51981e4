import { describe, expect, it } from "vitest";
import { TracedRaft } from "../../../src/actors/recording/traced-raft.ts";
import type { TraceStep } from "../../../src/cluster/monitoring/trace.ts";
import type { AppendEntries, Message } from "../../../src/raft/message.ts";
import { DEFAULT_LIMITS } from "../../../src/raft/options.ts";
import { Disk } from "../../raft/disk.ts";
import { batch, pack } from "../../raft/entries.ts";

const VOTERS = ["a", "b", "c"];

/** Peer "a" on a disk. `told` returns the steps since its last call, without times, and only the types of messages. */
function setUp(disk: Disk) {
  const steps: TraceStep[] = [];
  const time = { now: 0 };
  const options = {
    ...DEFAULT_LIMITS,
    id: "a",
    heartbeatMs: 10,
    electionMs: [100, 200] as const,
    commitNewsMs: 2,
    snapshotTail: 0,
    snapshotTailMax: 0,
    random: () => 0,
  };
  const raft = new TracedRaft(options, disk.stored(), disk, { now: () => time.now }, (step) => steps.push(step));
  return {
    raft,
    time,
    steps,
    give: (from: string, message: Message) => raft.step(from, 1, message, time.now),
    execute() {
      for (let effects = raft.effects(); effects !== undefined; effects = raft.effects()) {
        if (effects.save !== undefined) raft.saved(time.now);
      }
    },
    told: () =>
      steps.splice(0).map(({ at, ...step }) => {
        expect(at).toBe(time.now);
        return "message" in step ? { ...step, message: step.message.type } : step;
      }),
  };
}

const appendEntries = (fields: Partial<AppendEntries>): AppendEntries => ({
  type: "AppendEntries",
  term: 2,
  prevLogIndex: 1,
  prevLogTerm: 0,
  leaderCommit: 1,
  round: 1,
  isQuiet: false,
  batches: [],
  ...fields,
});

describe("A traced peer", () => {
  it("first reports the state on its disk", () => {
    const { told } = setUp(Disk.holding(VOTERS, [1, 1, 3], 4, "b"));
    const start = { currentTerm: 4, votedFor: "b", firstIndex: 1, lastIndex: 4, snapshotIndex: 0 };
    expect(told()).toEqual([{ kind: "start", ...start }]);
  });

  it("reports the steps of its election in order", () => {
    const { raft, time, give, execute, told } = setUp(new Disk(VOTERS));
    told();
    time.now = 100;
    raft.advance(100);
    execute();
    expect(told()).toEqual([
      { kind: "role", role: "pre-candidate", currentTerm: 0 },
      { kind: "send", to: "b", message: "PreVote" },
      { kind: "send", to: "c", message: "PreVote" },
    ]);
    give("b", { type: "PreVoteReply", term: 0, proposedTerm: 1, voteGranted: true });
    execute();
    expect(told()).toEqual([
      { kind: "receive", from: "b", message: "PreVoteReply" },
      { kind: "role", role: "candidate", currentTerm: 1 },
      { kind: "vote", votedFor: "a", currentTerm: 1 },
      // Requests for votes are sent after the candidate's own vote is saved.
      { kind: "saved" },
      { kind: "send", to: "b", message: "RequestVote" },
      { kind: "send", to: "c", message: "RequestVote" },
    ]);
    give("b", { type: "RequestVoteReply", term: 1, voteGranted: true });
    execute();
    expect(told()).toEqual([
      { kind: "receive", from: "b", message: "RequestVoteReply" },
      { kind: "role", role: "leader", currentTerm: 1 },
      // A leader may send entries before it has written them (dissertation 10.2.1).
      { kind: "send", to: "b", message: "AppendEntries" },
      { kind: "send", to: "c", message: "AppendEntries" },
      { kind: "append", firstIndex: 2, lastIndex: 2 },
      { kind: "saved" },
    ]);
  });

  it("reports where a follower's log is truncated, and the new entries", () => {
    const { give, execute, told } = setUp(Disk.holding(VOTERS, [1, 1, 1], 1));
    told();
    const batches = [batch(3, 2, "x", "y")];
    give("b", appendEntries({ prevLogIndex: 2, prevLogTerm: 1, leaderCommit: 3, batches }));
    execute();
    expect(told()).toEqual([
      { kind: "receive", from: "b", message: "AppendEntries" },
      { kind: "role", role: "follower", currentTerm: 2 },
      { kind: "follow", leader: "b", currentTerm: 2 },
      { kind: "commit", commitIndex: 3 },
      { kind: "truncate", from: 3 },
      { kind: "append", firstIndex: 3, lastIndex: 4 },
      { kind: "saved" },
      { kind: "send", to: "b", message: "AppendEntriesReply" },
    ]);
  });

  it("reports proposals that it accepts, but not those that it refuses", () => {
    const { raft, execute, told } = setUp(Disk.holding(["a"], [1], 1));
    told();
    expect(raft.propose(pack(["x"]), 0)).toBeUndefined();
    expect(told()).toEqual([]);
    raft.advance(1_000);
    execute();
    told();
    raft.propose(pack(["x", "y"]), 0);
    expect(told()).toEqual([{ kind: "propose", firstIndex: 4, lastIndex: 5 }]);
    execute();
    expect(told()).toEqual([
      { kind: "append", firstIndex: 4, lastIndex: 5 },
      { kind: "saved" },
      { kind: "commit", commitIndex: 5 },
    ]);
  });

  it("reports that another peer has died, and its own step towards an election", () => {
    const { raft, time, give, execute, told } = setUp(new Disk(VOTERS));
    give("b", appendEntries({ term: 1 }));
    execute();
    told();
    raft.peerDied("b", 1, 0);
    expect(told()).toEqual([{ kind: "peer-died", peer: "b", incarnation: 1 }]);
    time.now = raft.wakeAt;
    raft.advance(time.now);
    expect(told()).toEqual([{ kind: "role", role: "pre-candidate", currentTerm: 1 }]);
  });
});

describe("The message in a step", () => {
  it("names the last index of its entries, but does not contain the entries", () => {
    const { steps, give } = setUp(new Disk(VOTERS));
    const message = appendEntries({ batches: [batch(2, 2, "x", "y", "z")] });
    give("b", message);
    give("b", appendEntries({ prevLogIndex: 4, prevLogTerm: 2 }));
    const received = steps.flatMap((step) => (step.kind === "receive" ? [step.message] : []));
    const { batches: _, ...head } = message;
    expect(received).toEqual([
      { ...head, lastIndex: 4 },
      { ...head, prevLogIndex: 4, prevLogTerm: 2, lastIndex: 4 },
    ]);
  });
});
