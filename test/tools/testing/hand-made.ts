import type { RaftRecord, RecordedStep } from "../../../src/actors/recording/record.ts";
import type { PeerId, RequestVote } from "../../../src/raft/message.ts";
import type { RaftOptions } from "../../../src/raft/options.ts";
import type { Rule } from "../../../src/tools/testing/reference/rules.ts";
import { Disk } from "../../raft/disk.ts";
import { batch } from "../../raft/entries.ts";
import { appendEntries, ELECTION_MS, elect, Peer, success } from "../../raft/harness.ts";
import { recording } from "./recording.ts";
import { callOf, effectsOf, received, sending, showing, yielding } from "./tampering.ts";

const VOTERS = ["a", "b", "c"];

/** Records a single peer that `drive` controls. */
function live(id: PeerId, drive: (peer: Peer) => void, options: Partial<RaftOptions> = {}, disk = new Disk(VOTERS)) {
  const { make, records } = recording();
  drive(new Peer(id, disk, options, make));
  const [record] = records();
  if (record === undefined) throw new Error("nothing was recorded");
  return record;
}

/** Returns the record with a change to the last step for which `change` returns one. */
function changed(record: RaftRecord, change: (step: RecordedStep) => RecordedStep | undefined): RaftRecord {
  for (const [at, step] of [...record.steps.entries()].toReversed()) {
    const tampered = change(step);
    if (tampered !== undefined) return { ...record, steps: record.steps.with(at, tampered) };
  }
  throw new Error("no step fits");
}

const requestVote: RequestVote = { type: "RequestVote", term: 1, lastLogIndex: 9, lastLogTerm: 1 };

/** A leader that c elected. If `commits`, it also commits the entry that both have on disk. */
function ledBy(id: PeerId, term: number, commits: boolean): RaftRecord {
  return live(id, (peer) => {
    if (term > 1) peer.receive("c", { type: "RequestVoteReply", term: term - 1, voteGranted: false });
    for (const { to, message } of elect(peer, "c")) {
      if (!commits || to !== "c" || message.type !== "AppendEntries") continue;
      peer.receive("c", success(message, { matchIndex: 2 }));
    }
  });
}

/** A follower to which c sends entry 2, already committed. */
function taught(id: PeerId, term: number, text: string): RaftRecord {
  const message = appendEntries({ term, batches: [batch(2, term, text)], leaderCommit: 2 });
  return live(id, (peer) => peer.receive("c", message));
}

/** A leader commits an entry of an earlier term because a majority has it, which is wrong (Figure 8). */
function figure8(): RaftRecord {
  const disk = Disk.holding(VOTERS, [2]);
  disk.incarnation = 1;
  const life = live(
    "a",
    (peer) => {
      for (const { to, message } of elect(peer, "b")) {
        if (to === "b" && message.type === "AppendEntries") peer.receive("b", success(message, { matchIndex: 2 }));
      }
    },
    {},
    disk,
  );
  return changed(life, (step) =>
    received(step, "AppendEntriesReply") ? showing(step, { commitIndex: 2 }) : undefined,
  );
}

/** A late notice that the leader's former process died, then a RequestVote, which the peer ignores. */
export function lateNews(): RaftRecord {
  return live("b", (peer) => {
    peer.receive("a", appendEntries({}), 2);
    peer.raft.peerDied("a", 1, peer.now);
    peer.receive("c", { ...requestVote, term: 2 });
  });
}

/** A request for a pre-vote in term 1 that arrives in the step in which the peer becomes a candidate itself. */
export function withdrawnPreVote(currentTerm: 0 | 1): RaftRecord {
  return live("b", (peer) => {
    if (currentTerm > 0) peer.receive("c", { type: "RequestVoteReply", term: currentTerm, voteGranted: false });
    peer.wake();
    peer.raft.step("c", 1, { type: "PreVote", term: 1, lastLogIndex: 9, lastLogTerm: 1 }, peer.now);
    const proposedTerm = currentTerm + 1;
    peer.receive("a", { type: "PreVoteReply", term: currentTerm, proposedTerm, voteGranted: true });
  });
}

/** A vote too soon after a message from the leader: the request is recorded as 50 ms earlier than it was. */
function hasty(): RaftRecord {
  const life = live("b", (peer) => {
    peer.receive("a", appendEntries({}));
    peer.tick(99);
    peer.now += 20;
    peer.receive("c", requestVote);
  });
  return changed(life, (step) => {
    const call = received(step, "RequestVote") && callOf(step, "step");
    return call && { ...step, call: { ...call, now: call.now - 50 } };
  });
}

/** One of five peers becomes a candidate because of a pre-vote from a much earlier attempt. */
function oldPreVote(): RaftRecord {
  const answer = { type: "PreVoteReply", term: 0, proposedTerm: 1, voteGranted: true } as const;
  const life = live(
    "a",
    (peer) => {
      peer.wake();
      peer.receive("b", answer);
      for (let attempts = 0; attempts < 3; attempts++) peer.wake();
      peer.tick(ELECTION_MS[1]);
      peer.receive("c", answer);
    },
    {},
    new Disk([...VOTERS, "d", "e"]),
  );
  return changed(
    life,
    (step) => received(step, "PreVoteReply") && showing(step, { role: "candidate", currentTerm: 1, votedFor: "a" }),
  );
}

function staleVote(): RaftRecord {
  const life = live("b", (peer) => {
    peer.receive("a", appendEntries({ term: 2 }));
    peer.receive("c", requestVote);
  });
  return changed(life, (step) =>
    sending(step, "after", "RequestVoteReply", (message) => ({ ...message, voteGranted: true })),
  );
}

/** A leader that answers a read by its lease after the lease has expired. */
function lateLease(): RaftRecord {
  const life = live(
    "a",
    (peer) => {
      for (const { to, message } of elect(peer, "c")) {
        if (to === "c" && message.type === "AppendEntries") peer.receive("c", success(message, { matchIndex: 2 }));
      }
      peer.raft.leaseIndex(peer.now);
    },
    { leaseMs: 50 },
  );
  return changed(life, (step) => {
    const call = callOf(step, "leaseIndex");
    return call?.returned === undefined ? undefined : { ...step, call: { ...call, now: call.now + 51 } };
  });
}

function readElsewhere(): RaftRecord {
  const life = live("b", (peer) => {
    peer.receive("a", appendEntries({ batches: [batch(2, 1, "x"), batch(3, 1, "y")], leaderCommit: 3 }));
    peer.raft.read(7);
    for (const { message } of peer.settle()) {
      if (message.type === "ReadIndex")
        peer.receive("a", { type: "ReadIndexReply", term: 1, token: message.token, granted: true, index: 3 });
    }
  });
  return changed(life, (step) => {
    const [read] = effectsOf(step)?.reads ?? [];
    return read && yielding(step, { reads: [{ ...read, index: 2 }] });
  });
}

/** Two incarnations of one peer. The second does not know the vote of the first, and votes for another candidate. */
export function twoVotes(): readonly [RaftRecord, RaftRecord] {
  const vote = (candidate: PeerId, disk: Disk) =>
    live(
      "b",
      (peer) => {
        peer.now += 1_000;
        peer.receive(candidate, requestVote);
      },
      {},
      disk,
    );
  const disk = new Disk(VOTERS);
  disk.incarnation = 1;
  return [vote("a", new Disk(VOTERS)), vote("c", disk)];
}

/** Records a leader that c has elected. `acknowledge` makes c acknowledge its whole log. */
function leading(drive: (peer: Peer, acknowledge: () => void) => void): RaftRecord {
  const lead = (peer: Peer) => {
    elect(peer, "c");
    drive(peer, () => {
      peer.receive("c", success(appendEntries(), { matchIndex: peer.raft.log.lastIndex }));
    });
  };
  return live("a", lead, { leaseMs: 50 });
}

function add(peer: Peer, id: PeerId): void {
  peer.raft.changeMembership({ type: "add", peer: id }, 0, peer.now);
  peer.settle();
}

/** The last change that was refused is recorded as appended at `index`. */
function accepted(index: number, drive: Parameters<typeof leading>[0]): RaftRecord {
  return changed(leading(drive), (step) => {
    const call = callOf(step, "changeMembership");
    const returned = { firstIndex: index, lastIndex: index, term: 1 };
    return call && { call: { ...call, returned }, changed: { lastIndex: index } };
  });
}

/** Violations of the rules for membership changes and transfers. */
function mismanaged(): readonly (readonly [what: string, rule: Rule, lives: readonly RaftRecord[]])[] {
  const overlapping = accepted(4, (peer, acknowledge) => {
    acknowledge();
    add(peer, "u");
    add(peer, "v");
  });
  const twice = accepted(3, (peer, acknowledge) => {
    acknowledge();
    add(peer, "b");
  });
  const stranger = changed(
    live("u", (peer) => peer.wake()),
    (step) => callOf(step, "advance") && showing(step, { role: "pre-candidate" }),
  );
  const removed = leading((peer, acknowledge) => {
    acknowledge();
    peer.receive("b", success(appendEntries(), { matchIndex: 2 }));
    peer.raft.changeMembership({ type: "remove", peer: "a" }, 0, peer.now);
    peer.settle();
    acknowledge();
    peer.receive("b", success(appendEntries(), { matchIndex: 3 }));
  });
  const lingering = changed(removed, (step) => (step.changed?.role === "follower" ? { call: step.call } : undefined));
  const snapshotted = leading((peer, acknowledge) => {
    acknowledge();
    add(peer, "u");
    peer.takeSnapshot();
  });
  const ahead = changed(snapshotted, (step) => {
    const save = effectsOf(step)?.save;
    const configuration = { voters: VOTERS, learners: ["u"] };
    return save?.snapshot && yielding(step, { save: { ...save, snapshot: { ...save.snapshot, configuration } } });
  });
  const transferring = leading((peer, acknowledge) => {
    acknowledge();
    peer.raft.transferLeadership("c", peer.now);
    peer.settle();
    peer.raft.leaseIndex(peer.now);
  });
  const unasked = changed(transferring, (step) => {
    const call = callOf(step, "transferLeadership");
    return call && { call: { ...call, returned: "busy" } };
  });
  const leased = changed(transferring, (step) => {
    const call = callOf(step, "leaseIndex");
    return call && { call: { ...call, returned: 2 } };
  });
  return [
    ["a second change while the first is open", "oneChange", [overlapping]],
    ["a change before an entry of the term is committed", "ownTermFirst", [accepted(3, (peer) => add(peer, "u"))]],
    ["the addition of a member", "validChange", [twice]],
    ["the campaign of a peer that is no voter", "eligible", [stranger]],
    ["a leader that stays after its removal", "retire", [lingering]],
    ["a snapshot with a later configuration", "snapshotConfiguration", [ahead]],
    ["a TimeoutNow without a transfer", "transfer", [unasked]],
    ["a lease read after a TimeoutNow", "leaseAfterTransfer", [leased]],
  ];
}

/** Violations that do not occur in the random schedules, or that only several records together show. */
export function handMade(): readonly (readonly [what: string, rule: Rule, lives: readonly RaftRecord[]])[] {
  return [
    ["two leaders of one term", "oneLeader", [ledBy("a", 1, true), ledBy("b", 1, false)]],
    [
      "a leader without entries that were committed before",
      "leaderCompleteness",
      [ledBy("a", 1, true), ledBy("b", 2, false)],
    ],
    ["two entries committed at one index", "stateMachineSafety", [taught("a", 1, "x"), taught("b", 2, "y")]],
    ["two contents of one entry", "stateMachineSafety", [taught("a", 1, "x"), taught("b", 1, "y")]],
    ["an entry of an earlier term that is committed because a majority has it", "figure8", [figure8()]],
    ["a vote too soon after a message from the leader", "stickiness", [hasty()]],
    ["a candidate with a pre-vote from an earlier attempt", "preVote", [oldPreVote()]],
    ["a vote for a candidate of an earlier term", "staleTerm", [staleVote()]],
    ["an answer by an expired lease", "lease", [lateLease()]],
    ["a follower's read at another index than the leader named", "followerReads", [readElsewhere()]],
    ...mismanaged(),
  ];
}
