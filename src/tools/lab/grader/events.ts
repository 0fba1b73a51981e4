import type { RpcArgs, RpcMethod, RpcReplies } from "../../testing/lab-solution.ts";

export type Reply = RpcReplies[RpcMethod];

/** A request between two peers. `call` numbers the requests of a run. */
export type Request = {
  [Method in RpcMethod]: { call: number; from: number; to: number; method: Method; args: RpcArgs[Method] };
}[RpcMethod];

/** `getState()` shows only a leader. A candidate has asked for votes in its term, and accepted no leader of it since. */
export type Role = "follower" | "candidate" | "leader";

/** What passes between a clerk of lab 4, the test and the servers. */
export interface ServiceHappening {
  readonly kind: "service";
  /** An operation begins or ends, the clerk prints a line, or a call takes one of its four steps. */
  readonly step: "begin" | "end" | "log" | "request" | "arrival" | "reply" | "answer";
  readonly clerk: number;
  /** The number of the clerk's latest operation, or of that which made the call. */
  readonly operation: number | undefined;
  /** The server of a call. */
  readonly peer?: number;
  /** Numbers the clerks' calls. */
  readonly exchange?: number;
  /** The operation, the line or the message. Empty for the answer to a call that has failed. */
  readonly text: string;
  /** The value that an operation writes. */
  readonly value?: string | undefined;
}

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
  | ServiceHappening
  /** A step of the test, a crash, a restart or a change of the network. */
  | { kind: "note"; peer?: number; text: string };

/** Plain data. `at` is in virtual milliseconds since the start of the run. */
export type LabEvent = { at: number } & Happening;
