/** `flotilla/raft`: the algorithm alone, for applications that bring their own threads, storage and network. */

export {
  InvariantError,
  type KeyProblem,
  type Outcome,
  RaftError,
  type RaftErrorCode,
  type RaftErrorInfo,
} from "../base/errors/errors.ts";
export { hashSeed, type Random, seededRandom } from "../base/random.ts";
export type { Effects, HardState, Outgoing, ReleasedRead, Save, SnapshotChunk } from "./effects.ts";
export {
  type Batch,
  bootstrapBatch,
  type Configuration,
  type ConfigurationEntry,
  EntryKind,
  forEachEntry,
  packEntries,
  parseBatch,
  parseBatches,
  parseConfiguration,
} from "./entry.ts";
export type { Stored, StoreReader } from "./initial-state.ts";
export type { LogReader, StoredLog, TermRun } from "./log.ts";
export type { MembershipChange, Refusal } from "./membership.ts";
export type * from "./message.ts";
export { DEFAULT_LIMITS, type RaftOptions, type ResolvedRaftOptions } from "./options.ts";
export { type Appended, Raft } from "./raft.ts";
export type { SnapshotInfo } from "./snapshot-info.ts";
export type { LogHold } from "./snapshot-tail.ts";
export type { ChunkReader, Role } from "./state.ts";
