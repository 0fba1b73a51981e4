import { describe, expect, inject, test } from "vitest";
import { debugStateOf } from "../../../src/actors/peer/peer-tracer.ts";
import { TracedRaft } from "../../../src/actors/recording/traced-raft.ts";
import { hashSeed, seededRandom } from "../../../src/base/random.ts";
import type { PeerDebugState } from "../../../src/cluster/monitoring/debug-state.ts";
import type { TraceStep } from "../../../src/cluster/monitoring/trace.ts";
import type { Message } from "../../../src/raft/message.ts";
import { blankPeer } from "../../../src/tools/page/browser/cluster-view.ts";
import { cellOf, lastIndexes } from "../../../src/tools/page/browser/log-cells.ts";
import { type ClusterView, Moments } from "../../../src/tools/page/browser/moments.ts";
import { flightsOf } from "../../../src/tools/page/flows.ts";
import type { Moment } from "../../../src/tools/page/frame.ts";
import { Cluster } from "../../raft/cluster.ts";
import { Disk } from "../../raft/disk.ts";
import { pack } from "../../raft/entries.ts";
import { appendEntries, type MakeRaft } from "../../raft/harness.ts";

// What the page shows of runs of the real algorithm.

/** A cluster, and the history that a browser would have of it. */
class Watched {
  readonly history = new Moments();
  readonly cluster: Cluster;
  readonly #debugStates = new Map<string, PeerDebugState>();
  #moments: Moment[] = [];
  /** Gives each step and frame a time of its own. */
  #ticks = 0;

  constructor(disks: Record<string, Disk>) {
    const make: MakeRaft = (options, disk, now) =>
      new TracedRaft(options, disk.stored(), disk, { now: () => now }, (step) => {
        this.#moments.push({ at: ++this.#ticks, peer: options.id, step });
      });
    this.cluster = new Cluster(disks, {}, undefined, make);
    this.frame();
  }

  /** @param isSampled whether a peer has reported a debug state since the last frame. */
  frame(isSampled = () => true): void {
    const peers = [...this.cluster.peers.values()].map(({ id, raft, facts }) => {
      const debugState = isSampled() ? debugStateOf(raft, id, this.cluster.now) : undefined;
      if (debugState !== undefined) this.#debugStates.set(id, debugState);
      const { firstIndex, lastIndex } = raft.log;
      return { ...blankPeer(id), ...facts, firstIndex, lastIndex, state: "up" as const };
    });
    const rest = { links: [], flights: [], repairing: [], commits: 0, latency: undefined, elections: 0 };
    const moments = this.#moments.splice(0);
    this.history.addFrame({ ...rest, at: ++this.#ticks, peers, debugStates: [...this.#debugStates], moments });
  }

  /** The reason that the page gives for a peer's last step of a kind. */
  why(peer: string, kind: TraceStep["kind"]): string {
    this.frame();
    const last = this.history.moments.findLast((one) => one.peer === peer && "step" in one && one.step.kind === kind);
    return this.history.explain(last as Moment).why;
  }
}

const IDS = ["a", "b", "c"];

/** The indexes and terms of the entries that are shown as committed. */
function committedIn({ peers, debugStates }: ClusterView): [number, number][] {
  return peers.flatMap((peer) =>
    lastIndexes(peers, 24).flatMap((index): [number, number][] => {
      const { state, term } = cellOf(peer, debugStates.get(peer.id), index);
      return state === "committed" && term !== undefined ? [[index, term]] : [];
    }),
  );
}

test("no step of a random run shows two entries as committed at one index", () => {
  let truncations = 0;
  for (let run = 0; run < 10; run++) {
    const random = seededRandom(hashSeed(inject("seed"), `run ${run}`));
    const watched = new Watched(Object.fromEntries(IDS.map((id) => [id, new Disk(IDS)])));
    const { cluster, history } = watched;
    const views: ClusterView[] = [];
    for (let round = 0; round < 60; round++) {
      const victim = cluster.leader ?? cluster.peer("a");
      if (round % 12 === 0)
        cluster.partition(
          [victim.id],
          IDS.filter((id) => id !== victim.id),
        );
      if (round % 12 === 8) cluster.blocked.clear();
      if (random() < 0.03) cluster.restart(victim.id);
      for (const peer of cluster.running) {
        if (random() < 0.5) cluster.act(peer, ({ raft, now }) => raft.propose(pack(["x"]), now));
        if (random() < 0.03) cluster.act(peer, (one) => one.beginSnapshot() && one.continueSnapshot());
      }
      cluster.run(Math.ceil(random() * 80));
      watched.frame(() => random() < 0.6);
      views.push(history.present);
    }
    truncations += history.moments.filter((one) => "step" in one && one.step.kind === "truncate").length;
    const terms = new Map<number, number>();
    for (const view of [...views, ...history.moments.map((moment) => history.viewAt(moment))]) {
      for (const [index, term] of committedIn(view)) {
        if ((terms.get(index) ?? term) !== term)
          expect.fail(`run ${run}: entry ${index} has two terms at ${view.moment?.at}`);
        terms.set(index, term);
      }
    }
    expect(terms.size).toBeGreaterThan(1);
  }
  expect(truncations).toBeGreaterThan(0);
});

describe("a refusal is explained by its reason, at its sender and at its receiver", () => {
  const log = { lastLogIndex: 3, lastLogTerm: 2 };
  const heartbeat = appendEntries({ term: 3, prevLogIndex: 3, prevLogTerm: 2 });
  const chunk = {
    round: 1,
    lastIncludedIndex: 9,
    lastIncludedTerm: 2,
    chunk: 1,
    info: undefined,
    data: new Uint8Array(),
  };
  test.each<[string, Message, Message?]>([
    ["from an earlier term than 3", { ...heartbeat, term: 2 }],
    ["from an earlier term than 3", { type: "InstallSnapshot", term: 2, ...chunk }],
    ["the follower's ends at entry 3", { ...heartbeat, prevLogIndex: 7 }],
    ["the follower's has an entry of term 2 there", { ...heartbeat, prevLogTerm: 3 }],
    ["not the leader", { type: "ReadIndex", term: 3, token: 1 }],
    ["for term 2, but b is in term 3", { type: "RequestVote", term: 2, ...log }],
    ["for term 2, but b is in term 3", { type: "PreVote", term: 2, ...log }],
    ["b has already voted for c", { type: "RequestVote", term: 3, ...log }, { type: "RequestVote", term: 3, ...log }],
    ["b's log is more up to date", { type: "RequestVote", term: 4, ...log, lastLogIndex: 2 }],
    ["b's log is more up to date", { type: "PreVote", term: 4, lastLogIndex: 9, lastLogTerm: 1 }],
    ["b has heard from the leader c", { type: "PreVote", term: 4, ...log }, heartbeat],
  ])("%#: %s", (reason, request, earlier) => {
    const watched = new Watched(Object.fromEntries(IDS.map((id) => [id, Disk.holding(IDS, [1, 2], 3)])));
    const { cluster } = watched;
    cluster.now = 150;
    if (earlier !== undefined) cluster.handOver({ from: "c", to: "b", incarnation: 1, message: earlier });
    cluster.handOver({ from: "a", to: "b", incarnation: 1, message: request });
    cluster.deliver(cluster.wire.length - 1);
    for (const why of [watched.why("b", "send"), watched.why("a", "receive")]) {
      expect(why).toContain(reason);
      expect(why).not.toContain("Either");
    }
    const steps = watched.history.moments.flatMap((one) => ("step" in one ? [one.step] : []));
    expect(flightsOf({ type: "trace", peer: "b", steps } as never).map(({ isRefusal }) => isRefusal)).toEqual(
      earlier === undefined ? [true] : [false, true],
    );
  });
});

test("counts the votes of a candidate, and marks the no-op of the leader that it becomes", () => {
  const ids = [...IDS, "d", "e"];
  const watched = new Watched(Object.fromEntries(ids.map((id) => [id, new Disk(ids)])));
  const { cluster, history } = watched;
  const tally = () => {
    watched.frame();
    return history.present.tallies.get("a") ?? [];
  };
  const receive = (from: string, message: Message) => cluster.handOver({ from, to: "a", incarnation: 1, message });
  cluster.now = 1_000;
  cluster.act(cluster.peer("a"), ({ raft, now }) => raft.advance(now));
  receive("b", { type: "PreVoteReply", term: 0, proposedTerm: 1, voteGranted: true });
  expect(tally()).toEqual([true, true, undefined, undefined, undefined]);
  for (const from of "cd") receive(from, { type: "PreVoteReply", term: 0, proposedTerm: 1, voteGranted: true });
  receive("b", { type: "RequestVoteReply", term: 1, voteGranted: false });
  receive("e", { type: "RequestVoteReply", term: 1, voteGranted: true });
  expect(tally()).toEqual([true, false, undefined, undefined, true]);
  receive("c", { type: "RequestVoteReply", term: 1, voteGranted: true });
  cluster.act(cluster.peer("a"), ({ raft, now }) => raft.propose(pack(["x"]), now));
  expect(tally()).toEqual([]);
  const { peers, debugStates } = history.present;
  const cells = [1, 2, 3].map((index) => cellOf(peers[0] ?? blankPeer("a"), debugStates.get("a"), index));
  expect(cells.map(({ isNoop }) => isNoop)).toEqual([false, true, false]);
});
