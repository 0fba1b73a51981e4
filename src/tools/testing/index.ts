/** `flotilla/testing`: clusters with faults, objects in memory, a simulator, and checks of histories. */

import { checkRuntime } from "../../base/system/runtime.ts";

export type { Supervisor } from "../../actors/app/supervisor.ts";
export type {
  Asked,
  Digest,
  RaftRecord,
  RecordedBatch,
  RecordedCall,
  RecordedEffects,
  RecordedMessage,
  RecordedOutgoing,
  RecordedSave,
  RecordedState,
  RecordedStep,
  RecordSink,
  RecordStart,
} from "../../actors/recording/record.ts";
export { RecordedRaft, type RecordTargets } from "../../actors/recording/recorded-raft.ts";
export { type Cluster, type ClusterFor, type ClusterOptions, type Redeployable, spawnCluster } from "./cluster.ts";
export { checkConformance } from "./conformance.ts";
export {
  type ClientId,
  type Completion,
  History,
  type Invocation,
  type Operation,
  type OperationOutcome,
} from "./history.ts";
export type { KeyValueOperation } from "./history-file/operation.ts";
export { formatHistory, parseHistory } from "./history-lines.ts";
export { LabError } from "./lab-error.ts";
export type { Began, Committed, LabHelpers, Totals } from "./lab-helpers.ts";
export type { KvClerk, KvClerkEnvironment, KvServer, KvServerEnvironment } from "./lab-service.ts";
export type {
  AppendEntriesArgs,
  AppendEntriesReply,
  ApplyMessage,
  Environment,
  InstallSnapshotArgs,
  InstallSnapshotReply,
  LabEntry,
  Persister,
  RequestVoteArgs,
  RequestVoteReply,
  RpcArgs,
  RpcMethod,
  RpcReplies,
  Solution,
  SolutionClass,
} from "./lab-solution.ts";
export {
  type CheckOptions,
  type CheckResult,
  checkLinearizable,
  type Violation,
} from "./linearizability/check.ts";
export { type CounterInput, counterModel } from "./linearizability/counter.ts";
export { explain } from "./linearizability/explain.ts";
export { type KeyValueInput, type KeyValueOutput, keyValueModel } from "./linearizability/key-value.ts";
export { type Model, type ModelOperation, type OrUnknown, UNKNOWN } from "./linearizability/model.ts";
export type { Exhausted } from "./linearizability/partition.ts";
export { drawHistory } from "./linearizability/picture.ts";
export {
  type RegisterInput,
  type RegisterOutput,
  registerModel,
  registerModelWith,
} from "./linearizability/register.ts";
export { MemoryState } from "./memory/memory-state.ts";
export { openInMemory } from "./memory/open-in-memory.ts";
export type { InMemoryOptions, TestClock } from "./memory/serve-in-memory.ts";
export { MemoryRecord } from "./memory-record.ts";
export {
  drawNemesis,
  type NemesisFault,
  type NemesisOptions,
  type NemesisStep,
  type PartitionShape,
  runNemesis,
} from "./nemesis.ts";
export { readRecords } from "./read-records.ts";
export type { RedeployOptions } from "./redeploy.ts";
export { type Conformance, explainRejection, type Rejection } from "./reference/check.ts";
export type { Rule } from "./reference/rules.ts";
export { replay } from "./replay.ts";
export { ReplayError } from "./replay-error.ts";
export { simulateCluster } from "./simulate-cluster.ts";
export type { ClusterClock, SimulatedCluster, SimulatedClusterOptions } from "./simulated-cluster.ts";
export type { CallCounts } from "./simulator/call-counts.ts";
export type { CheckName } from "./simulator/checks/violation.ts";
export type { DeployCounts } from "./simulator/deploy/plan.ts";
export { drawFailure } from "./simulator/draw-failure.ts";
export type { SimulationFailure } from "./simulator/investigate.ts";
export type { ObjectCall, ObjectOutput, ObjectWorkload } from "./simulator/object-workload.ts";
export { SimulationError, type SimulationReport } from "./simulator/report.ts";
export type { RunResult } from "./simulator/run.ts";
export type { Reduction } from "./simulator/shrink.ts";
export { type SimulateOptions, simulate } from "./simulator/simulate.ts";
export type { SoloStep } from "./simulator/solo/steps.ts";
export type { CompletedCommand, Workload } from "./simulator/workload.ts";
export type { MachineClass, MachineOf, TestCluster, TestClusterOf } from "./test-cluster.ts";
export { timeline } from "./timeline.ts";

checkRuntime();
