/** What a service must do. A search shrinks a failure for as long as it breaks the same rule. */
export const RULES = {
  once: "§8: an operation takes effect once, however often its request is repeated",
  committed: "§8: a server acknowledges an operation only after it has applied that very command",
  kept: "§8: an operation that was acknowledged has taken effect, on every server and after every restart",
  fresh: "§8: a get sees every write that ended before it began, so it goes through the log",
  values: 'The lab: a get returns its key\'s last put and the appends since, and an absent key is ""',
  order: "§8, linearizability: all clerks see the operations in one order",
  ends: "The lab: an operation ends once a majority is connected. A started index may never be applied",
  retry: "The lab: a clerk keeps trying until its operation has taken effect, however long that takes",
  minority: "§8: only a majority serves operations, and all are served again once a partition has healed",
  speed: "The lab: at least three operations in a heartbeat interval of 100 ms",
  shortLog: "§7: every server takes a snapshot when Raft's state reaches maxRaftState",
  smallSnapshot: "§7: a snapshot holds the keys and what detects duplicates, and does not grow with each operation",
  snapshot: "§7: a snapshot covers only what the server has applied, and there is none without maxRaftState",
  json: "The lab: commands, requests and replies are JSON values",
} as const;
