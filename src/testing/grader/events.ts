import type { RpcArgs, RpcMethod, RpcReplies } from "./solution.ts";

export type Reply = RpcReplies[RpcMethod];

/** A request between two peers. `call` numbers the requests of a run. */
export type Request = {
  [Method in RpcMethod]: { call: number; from: number; to: number; method: Method; args: RpcArgs[Method] };
}[RpcMethod];

/** `getState()` shows only a leader. A candidate has asked for votes in its term, and accepted no leader of it since. */
export type Role = "follower" | "candidate" | "leader";

/** Something that happened in a run, without its time. */
export type Happening =
  | ({ kind: "request" } & Request)
  /** The request's handler is called. */
  | { kind: "arrival"; call: number }
  /** The handler has returned. */
  | { kind: "reply"; call: number; reply: Reply }
  /** The caller gets the reply, or learns of the loss. */
  | { kind: "answer"; call: number; reply: Reply | undefined }
  /** `start()` has accepted a command. */
  | { kind: "start"; peer: number; command: unknown; index: number; term: number }
  | { kind: "save"; peer: number; stateBytes: number; snapshotBytes: number | undefined }
  | { kind: "apply"; peer: number; index: number; command?: unknown; isSnapshot?: true }
  /** The peer's term or role has changed. */
  | { kind: "state"; peer: number; term: number; isLeader: boolean; role: Role }
  /** A line of the solution's `console.log`. */
  | { kind: "log"; peer: number; text: string }
  /** A step of the test, a crash, a restart or a change of the network. */
  | { kind: "note"; peer?: number; text: string };

/** Plain data. `at` is in virtual milliseconds since the start of the run. */
export type LabEvent = { at: number } & Happening;
