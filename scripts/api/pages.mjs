// The pages of the API reference, the most used first. A page begins with the exports that it lists. Any other export
// follows on the first page of its entry point that refers to it, or else on the entry point's own page.
import { readFileSync } from "node:fs";

/** The page of an entry point. */
function entryPoint(from, about, ...names) {
  const exports = names.join(" ").split(" ");
  return { file: `${from.replace("/", ".")}.md`, title: from, from, about, exports };
}

/** A page that is named after its first export. */
function page(from, about, ...names) {
  const exports = names.join(" ").split(" ");
  return { file: `${exports[0]}.md`, title: exports[0], from, about, exports };
}

/** A program in `examples` that a page shows before its exports, with the sentence that introduces it. */
function example(name, about) {
  const code = readFileSync(new URL(`../../examples/${name}`, import.meta.url), "utf8");
  return { about, code: code.replaceAll("\r\n", "\n") };
}

export const PAGES = [
  entryPoint(
    "flotilla",
    "`open`, `replicate`, and the functions that methods call, such as `emit` and `schedule`",
    "open replicate emit schedule unschedule dueTime enqueue cancelTask",
    "idOf objectOf deleteObject eraseObject PermanentError OpenOptions ReplicateOptions ClassCodec",
  ),
  page("flotilla", "The result of `open`", "Objects AllObjects"),
  page("flotilla", "The objects of one class: get, list, find and migrate them", "ClassObjects"),
  page("flotilla", "The result of `replicate`", "Replicated ReplicatedObject ReplicatedShared ReplicatedOnHosts"),
  page("flotilla", "What both results have: consumers, task workers, metrics and `stop`", "ObjectHandle"),
  page(
    "flotilla",
    "A cluster in this process: commands, queries, membership and faults",
    "Supervisor ProposeOptions QueryOptions WaitOptions Consistency Proposed Faults SupervisorOf Engine",
  ),
  page("flotilla", "The options of a cluster", "SupervisorOptions"),
  page("flotilla", "What a state machine of your own implements", "StateMachine DurableStateMachine StateMachineClass"),
  page("flotilla", "Commands that are applied exactly once and in order", "Session SessionOf SessionOptions"),
  page("flotilla", "One peer: its status, and how to crash, pause and start it", "Peer PeerId PeerStatus PeerState"),
  page("flotilla", "A cluster that several processes share", "SharedCluster"),
  page("flotilla", "Errors, with their codes and outcomes", "RaftError"),
  page(
    "flotilla",
    "Events, metrics and diagnostics channels",
    "ClusterEvent ClusterEvents Metric ProposeDiagnostic EventDiagnostic ObjectDiagnostic TracedMessage TracedOutcome",
  ),
  page("flotilla", "Backing up and restoring a directory", "backup restore BackupOptions BackupResult"),
  page(
    "flotilla",
    "The built-in state machine",
    "KeyValueMap durableKeyValueMap KeyValueCommand KeyValueQuery KeyValuePage KeyValueChanges",
  ),

  entryPoint(
    "flotilla/testing",
    "`openInMemory`, `spawnCluster` and random faults",
    "openInMemory spawnCluster MemoryState runNemesis drawNemesis timeline",
  ),
  page("flotilla/testing", "The cluster that `spawnCluster` starts", "Cluster LabHelpers LabError"),
  page(
    "flotilla/testing",
    "Recording calls, and checking that they are linearizable",
    "History checkLinearizable explain drawHistory formatHistory parseHistory",
    "Model registerModel counterModel keyValueModel UNKNOWN",
  ),
  page("flotilla/testing", "Clusters in virtual time", "simulate Workload ObjectWorkload drawFailure"),
  page(
    "flotilla/testing",
    "Recording the steps of a peer, replaying them, and checking them against Raft's rules",
    "RecordedRaft MemoryRecord readRecords replay ReplayError checkConformance explainRejection",
  ),

  entryPoint(
    "flotilla/bench",
    "`benchmark` and its loops, for benchmarks of your own",
    "benchmark openLoop closedLoop",
  ),
  entryPoint("flotilla/kv", "`KvClient`, a client of the key-value map", "KvClient"),
  entryPoint("flotilla/hosts", "`Host`, for several hosts that share an etcd cluster", "Host moveToEtcd moveFromEtcd"),
  entryPoint("flotilla/etcd", "`startEtcd`, a cluster that serves etcd's API", "startEtcd serveEtcd Etcd"),
  entryPoint("flotilla/dashboard", "`dashboard`, the pages for operating an app", "dashboard"),
  entryPoint("flotilla/page", "`openPage`, the live page of a cluster", "openPage"),
  {
    ...entryPoint("flotilla/raft", "`Raft`, the algorithm without threads, storage or network", "Raft"),
    example: example(
      "raft-by-hand.ts",
      "This program drives three instances by hand, with a counter as the clock and an array as the network.",
    ),
  },
  entryPoint(
    "flotilla/storage",
    "The stores of a peer, and tests for a store of your own",
    "Store LmdbStore MemoryStore MemoryDisk storeConformance",
  ),
];
