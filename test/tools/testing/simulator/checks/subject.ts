import { DiskImage, EntryRecord } from "../../../../../src/tools/testing/simulator/checks/disk-image.ts";
import type { Subject } from "../../../../../src/tools/testing/simulator/checks/subject.ts";

export const CONFIGURATION = { voters: ["p1", "p2", "p3"] };

/** A process of p1 in term 1, as the checks see it. */
export function subject(incarnation: number, more: Partial<Subject["raft"]> = {}): Subject {
  const log = {
    firstIndex: 1,
    lastIndex: 3,
    lastTime: 0,
    lastTerm: 1,
    bytes: 0,
    firstIndexOfTermAt: () => 1,
    termAt: () => 1,
    read: () => [],
    batchesFrom: () => [],
    isCached: () => true,
    positionAfter: () => 0,
  };
  const raft = { role: "follower", currentTerm: 1, votedFor: undefined, leader: "p2", commitIndex: 1 } as const;
  return {
    id: "p1",
    incarnation,
    lastApplied: 1,
    current: { since: 0 },
    now: () => 10,
    raft: {
      isQuiescent: false,
      wakeAt: 0,
      ...raft,
      configuration: CONFIGURATION,
      committedConfiguration: CONFIGURATION,
      electionMs: [150, 300],
      transferTarget: undefined,
      log,
      snapshot: undefined,
      ...more,
    },
    image: new DiskImage("p1", new EntryRecord(), CONFIGURATION),
  };
}
