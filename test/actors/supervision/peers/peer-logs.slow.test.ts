import { expect, test } from "vitest";
import { ArchiveCell } from "../../../../src/actors/shared/archive-cell.ts";
import type { PeerStatus } from "../../../../src/actors/shared/status-table.ts";
import { PeerLogs } from "../../../../src/actors/supervision/peers/peer-logs.ts";
import { batch } from "../../../raft/entries.ts";

/** Peers that are up and have the entries 1 to 9, unless they say otherwise. */
function cluster(peers: Record<string, Partial<PeerStatus>>, silent: readonly string[] = []) {
  const asked: string[] = [];
  const usual = { state: "up", role: "follower", firstIndex: 1, commitIndex: 9 };
  const log = new PeerLogs(new ArchiveCell(), {
    statuses: () => Object.entries(peers).map(([id, status]) => ({ ...usual, id, ...status }) as PeerStatus),
    read: async (id, from) => {
      asked.push(id);
      return silent.includes(id) ? undefined : { bytes: new Uint8Array(batch(from, 2, "x").bytes), previousTerm: 1 };
    },
  });
  return { log, asked };
}

test("nothing counts as committed before a leader has committed, and then the highest index of any peer", () => {
  const cell = new ArchiveCell();
  cell.publishCommit(5, false);
  expect(cell.committed).toBe(0);
  cell.publishCommit(8, true);
  cell.publishCommit(2 ** 40, false);
  cell.publishCommit(9, true);
  expect(new ArchiveCell(cell.buffer).committed).toBe(2 ** 40);
});

test("a peer that has the entry is asked, and one that is silent is asked last from then on", async () => {
  const peers = {
    a: { role: "leader" },
    b: {},
    c: { firstIndex: 6 },
    d: { commitIndex: 4 },
    e: { state: "paused" },
  } as const;
  const { log, asked } = cluster(peers, ["b"]);
  expect(await log.read(5, 100)).toMatchObject({ batches: [{ firstIndex: 5, term: 2 }], previousTerm: 1 });
  await log.read(5, 100);
  expect(asked).toEqual(["b", "a", "a"]);
});

test("a read waits for a peer that restarts with the entry", async () => {
  const peers: Record<string, Partial<PeerStatus>> = { a: { firstIndex: 6 }, b: { state: "down" } };
  const reading = cluster(peers).log.read(5, 100);
  peers["b"] = {};
  expect(await reading).toBeDefined();
});

test("an entry counts as compacted only if a peer has compacted it and no running one has it", async () => {
  const outcomes = await Promise.allSettled([
    cluster({ a: { firstIndex: 6 }, b: { firstIndex: 7 } }).log.read(5, 100),
    cluster({ a: { firstIndex: 6 }, b: { state: "given-up" } }).log.read(5, 100),
    cluster({ a: { firstIndex: 6 }, b: {} }, ["b"]).log.read(5, 100),
    cluster({ a: { state: "down" } }).log.read(5, 100),
  ]);
  const [compacted, failed] = [{ status: "fulfilled", value: undefined }, { reason: { code: "ERR_PEER_DOWN" } }];
  expect(outcomes).toMatchObject([compacted, compacted, failed, failed]);
});
