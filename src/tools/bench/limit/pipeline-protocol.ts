import type { Port } from "../../../cluster/threads/task.ts";
import type { Durability } from "../../../storage/store.ts";

/** How the pipeline writes: with LMDB transactions, or to the journal that a store has in front of LMDB. */
export type PipelineWrites = "transactions" | "journal";

/**
 * One thread of the bare pipeline: a peer, or the router between the peers, which is the supervisor's thread in a
 * cluster.
 */
export type PipelineTask =
  | {
      readonly role: "leader" | "follower";
      /** The number of this peer. The leader is 0. */
      readonly position: number;
      readonly peers: number;
      readonly path: string;
      readonly durability: Durability;
      readonly writes: PipelineWrites;
      readonly router: Port;
      /** The port to the client. Only the leader has one. */
      readonly client: Port | undefined;
      /** A wake-up signal for each peer, followed by a word that is set to stop all threads. */
      readonly wakeups: SharedArrayBuffer;
    }
  | { readonly role: "router"; readonly ports: readonly Port[]; readonly wakeups: SharedArrayBuffer };

/** From the client to the leader: packed log entries. */
export interface PipelineRequest {
  readonly packed: Uint8Array;
}

/** From the leader to the client: how many more entries are durable on a majority. */
export type PipelineReply = number | "ready";

/** From one peer to another, through the router. */
export type PipelineMessage =
  | { readonly kind: "entries"; readonly to: number; readonly lastIndex: number; readonly batches: Uint8Array }
  | { readonly kind: "ack"; readonly to: 0; readonly from: number; readonly lastIndex: number };
