import { expect, it } from "vitest";
import type { StateMachine } from "../../../src/machine/state-machine.ts";
import type { InstallSnapshot } from "../../../src/raft/message.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { onePeer } from "../fixtures/one-peer.ts";

const MACHINE: StateMachine<string> = { apply() {}, query() {}, snapshot: () => new Uint8Array(), restore() {} };

/** A follower whose disk takes `ms` for each write. */
function installing(ms: number) {
  const disk = new MemoryDisk();
  const peer = onePeer(MACHINE, ["a", "b", "c"], disk);
  peer.driver.iterate();
  disk.latencyMs = () => ms;
  disk.onDelay = (took) => {
    peer.time.now += took;
  };
  const info = {
    index: 9,
    term: 4,
    time: 1,
    version: 0,
    chunks: 3,
    bytes: 300,
    configuration: { voters: ["a", "b", "c"] },
  };
  const leading = { term: 5, round: 1, lastIncludedIndex: 9, lastIncludedTerm: 4 };
  const receive = (chunk: number) => {
    const message = { type: "InstallSnapshot", ...leading, chunk, info: chunk === 0 ? info : undefined } as const;
    peer.deliver("b", { ...message, data: new Uint8Array(100) } satisfies InstallSnapshot);
    peer.driver.iterate();
  };
  /** What the peer has sent since the last call. */
  const sent = () => peer.take().map(({ message }) => message.type);
  return { peer, receive, sent };
}

it("a peer that installs a snapshot pauses before it requests more, and answers its leader meanwhile", () => {
  const { peer, receive, sent } = installing(10);
  receive(0);
  // The first message in a new term has to wait for the save, as it always does.
  sent();
  receive(1);
  expect(sent()).toEqual([]);
  const until = peer.driver.wakeAt;
  expect(until).toBe(peer.time.now + 10);
  const heartbeat = { prevLogIndex: 1, prevLogTerm: 0, leaderCommit: 1, round: 2, isQuiet: false, batches: [] };
  peer.deliver("b", { type: "AppendEntries", term: 5, ...heartbeat });
  peer.driver.iterate();
  expect(sent()).toEqual(["AppendEntriesReply"]);
  peer.time.now = until;
  peer.driver.iterate();
  expect(peer.take()).toMatchObject([{ to: "b", message: { type: "InstallSnapshotReply", nextChunk: 2 } }]);
  expect(peer.driver.wakeAt).toBeGreaterThan(until);
});

it("a peer on a slow disk requests more of a snapshot before its leader would send the same again", () => {
  const { peer, receive, sent } = installing(400);
  receive(0);
  sent();
  receive(1);
  expect(sent()).toEqual([]);
  peer.time.now += 25;
  peer.driver.iterate();
  expect(sent()).toContain("InstallSnapshotReply");
});
