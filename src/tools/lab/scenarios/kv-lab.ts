import type { PeerId } from "../../../raft/message.ts";
import type { Lab } from "./lab.ts";

/** A client of a key-value service, which makes one call at a time. */
export interface KvCaller {
  readonly name: string;
  /** The string at a key; "" if the key is absent. */
  get(key: string): Promise<string>;
  put(key: string, value: string): Promise<void>;
  append(key: string, value: string): Promise<void>;
}

/** What the scenarios of lab 4 need of a service: of flotilla's on threads, or of a student's in virtual time. */
export interface KvLab
  extends Pick<Lab, "ids" | "step" | "sleep" | "below" | "happens" | "leader" | "restart" | "expectShortLogs"> {
  /** Milliseconds on a monotonic clock. */
  now(): number;
  /** Creates a client that can reach the peers in `reach`, or all. Its calls are recorded in a history. */
  client(reach?: readonly PeerId[]): Promise<KvCaller>;
  /** Lets a client reach all peers. */
  reconnect(client: KvCaller): Promise<void>;
  /** Waits between the calls of one of so many busy clients, if calls take too little time by themselves. */
  pace(clients: number): Promise<void>;
  /** Separates the groups, and the peers that are in none. Without groups, it heals the partition. */
  partition(...groups: readonly (readonly PeerId[])[]): Promise<void>;
  crash(id: PeerId): Promise<void>;
  /** Runs `work`. @returns the sizes of the snapshots that were taken meanwhile, in bytes. */
  snapshotsDuring(work: () => Promise<void>): Promise<readonly number[]>;
  /** Demands that the history is linearizable. */
  check(): Promise<void>;
}
