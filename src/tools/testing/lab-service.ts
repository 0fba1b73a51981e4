import type { ApplyMessage, Solution } from "./lab-solution.ts";

/** What the tester of `flotilla lab --kv` passes to the constructor of a server. */
export interface KvServerEnvironment {
  /** This peer's number, from 0. */
  readonly me: number;
  /** How many peers there are, including this one. */
  readonly peers: number;
  /**
   * This peer's Raft. A command is a JSON value, and is copied. A started index may never be applied, even on a healthy
   * network, and nothing announces a new term.
   */
  readonly raft: Pick<Solution, "start" | "getState" | "snapshot">;
  /** The size of Raft's saved state, in bytes, at which to take a snapshot. Undefined if none may be taken. */
  readonly maxRaftState: number | undefined;
  /** The snapshot that Raft has saved, if any. After a restart, `apply` continues with the index after it. */
  readSnapshot(): Uint8Array | undefined;
  /** The size of Raft's saved state, in bytes, without the snapshot. */
  raftStateSize(): number;
}

/**
 * A server of your own key-value service. Its class is the export `Server` of its file, and is constructed with a
 * {@link KvServerEnvironment} at each start, after the peer's Raft.
 */
export interface KvServer<Request = unknown, Reply = unknown> {
  /**
   * Receives the next committed command, or a snapshot, which may skip an awaited index. It never runs within `start` or
   * the constructor, and may run several times before any promise continues.
   */
  apply(message: ApplyMessage): void;
  /** Answers a clerk's request with a JSON value. An exception fails the test. */
  handle(request: Request): Reply | Promise<Reply>;
}

/** What the tester of `flotilla lab --kv` passes to the constructor of a clerk. */
export interface KvClerkEnvironment<Request = unknown, Reply = unknown> {
  /** A whole number that no other clerk has. */
  readonly id: number;
  /** How many servers there are. They are numbered from 0. */
  readonly servers: number;
  /**
   * Sends a request, which is a JSON value, to a server's `handle`. Resolves with undefined if the request or its reply is
   * lost, or the server crashes. It has no timeout, and may overlap other calls. A request may arrive after its call has
   * failed.
   */
  call(server: number, request: Request): Promise<Reply | undefined>;
}

/**
 * A client of your own key-value service. Its class is the export `Clerk` of its file, and is constructed with a
 * {@link KvClerkEnvironment}. It gets one operation at a time, and keeps trying until that has taken effect.
 */
export interface KvClerk {
  /** Resolves with the key's value, which is "" for an absent key. */
  get(key: string): Promise<string>;
  put(key: string, value: string): Promise<unknown>;
  /** Adds `value` to the end of the key's value. */
  append(key: string, value: string): Promise<unknown>;
}
