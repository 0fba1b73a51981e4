import type { PeerFields } from "../shared/status-table.ts";
import type { Driver } from "./driver.ts";

/** What a peer publishes in the status table. */
export function statusReport({ raft, lastApplied }: Driver, incarnation: number): PeerFields {
  const { role, currentTerm, votedFor, leader, commitIndex, log, snapshot } = raft;
  return {
    role,
    currentTerm,
    votedFor,
    leader,
    commitIndex,
    lastApplied,
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    snapshotIndex: snapshot?.index ?? 0,
    logBytes: log.bytes,
    incarnation,
  };
}
