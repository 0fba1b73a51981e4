/** `flotilla/kv`: a client for flotilla's key-value map. Each of its commands is applied exactly once. */
export {
  type KvCallOptions,
  KvClient,
  type KvClientOptions,
  type KvReadOptions,
  type KvTransaction,
} from "./kv/client.ts";
export type {
  CompareAndSwapResult,
  KeyValueEntry,
  KeyValueRange,
  KeyValueWrite,
  SetResult,
  TransactionResult,
  VersionCheck,
} from "./kv/map/key-value-types.ts";
export type { KvChange, KvWatchOptions } from "./kv/watch.ts";
