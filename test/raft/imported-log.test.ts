import { expect, it } from "vitest";
import type { AppendEntries } from "../../src/raft/message.ts";
import { Disk } from "./disk.ts";
import { batch } from "./entries.ts";
import { appends, elect, installs, Peer, rejection, success } from "./harness.ts";

it("a leader whose entry 1 was imported sends a new peer no entries, and waits for a snapshot", () => {
  const disk = new Disk(["a", "b", "c"]);
  disk.batches = [batch(1, 1, "imported")];
  disk.hardState = { currentTerm: 1, votedFor: undefined };
  const leader = new Peer("a", disk);
  const sent = elect(leader, "b");
  const [toB, toC] = ["b", "c"].map((peer) => appends(sent, peer)[0]) as [AppendEntries, AppendEntries];
  leader.receive("b", success(toB));
  const waiting = [...leader.receive("c", rejection(toC, 1, 0)), ...leader.wake()];
  expect(appends(waiting, "c").flatMap(({ batches }) => batches)).toEqual([]);
  const next = [...leader.takeSnapshot(), ...leader.wake()];
  const answers = appends(next, "c").flatMap((probe) => leader.receive("c", success(probe)));
  expect(installs([...next, ...answers], "c")).not.toEqual([]);
});
