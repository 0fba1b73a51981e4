import { pathsOf } from "./test-files.ts";

// The files of `npm test`, without `.test.ts`. They take a minute or two on two cores and need no other program. There
// are no patterns, so that a new file joins only by a decision.

/** The runtime's unit tests, by folder. Long random runs and most tests that start threads are left to `test:features`. */
const UNITS = {
  raft: `alone commit deferral election-backoff election entry forwarded-reads imported-log imports install-snapshot
    learners membership quiescence quorum reads replication restart send-snapshot snapshot
    transfer`,
  "actors/peer": `chunk-requests driver entry-clock failed-reads own-snapshots pending state-hasher
    trace-sampler unused-buffers write-back-schedule write-back-steps`,
  "actors/transport": `faults inbox labrpc links network wakeup wire`,
  "actors/shared": "status-table",
  "tools/testing": "verdicts scripted/simulated",
  "actors/supervision/start": "first-election first-start stop-snapshot",
  "actors/supervision/peers": "backoff-warning leadership lifecycle-state peer-lifecycle shortage",
  "actors/supervision/members": "membership",
  "actors/supervision/healing": "scrubber verdict",
  "cluster/client": `alarm channel leaders numbered proposer watch`,
  machine: `apply contract msgpack overlay rows sessions snapshot-content`,
  "cluster/deploy": "evidence-file kind-check replay-check result-digest",
  "cluster/replica": `durable-state incoming-state snapshotter unusable-snapshots`,
  storage: "changed-in-use contradictions memory opened-twice packed-table replacement",
  "storage/backup": "checked-backups malformed-backups",
  "storage/files": "permanent-errors",
  "storage/journal": "journal torn-writes",
  "storage/lmdb": "checked-commits damaged-pages flush machine-keys ordered-keys",
  "storage/tables": "codec",
  "cluster/threads": `app-flags foreign-messages machine-calls restarter watchdog`,
  base: `abort async-queue backoff bytes clock crc32 error-data monotonic node-config quantities sorted-keys thrown
    warn-once without-stack`,
  built: "core",
};

/** One real case of each main feature, with threads, files and processes as a user's program has them. */
const REAL_CASES = [
  "tools/lab/elections.slow", // The lab's part 3A.
  "machine/contract-on-peers", // A state machine of one's own.
  "machine/sources", // Its clocks and random numbers, of which newer versions of Node.js have more.
  "cluster/kv/restart", // All peers are killed under load, and restarted.
  "tools/testing/timeline", // `spawnCluster`.
  "tools/testing/contract/simulated", // `simulateCluster`.
  "tools/bench/own-machine", // A benchmark.
  "services/object/real-peers", // Objects.
  "services/dashboard/real-peers", // The dashboard.
  "services/etcd/serve", // The etcd server.
  "services/object/on-hosts", // Hosts, on that server.
  "tools/lab/grader/kv/command", // A grader.
];

/** The paths of those files, relative to the repository. */
export const CORE: readonly string[] = [...pathsOf(UNITS), ...pathsOf({ "": REAL_CASES.join(" ") })];
