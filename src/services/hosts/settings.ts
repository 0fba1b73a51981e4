import type { MessagePort } from "node:worker_threads";
import type { ErrorData } from "../../base/errors/error-data.ts";
import type { RaftErrorCode } from "../../base/errors/errors.ts";
import type { PurgeAnswer, PurgeState } from "../../cluster/client/purge.ts";
import type { ThreadReport } from "../../cluster/threads/supervised-thread.ts";
import type { MachineSpec } from "../../machine/loading/load.ts";

/** How to reach an etcd cluster, and what a replicated state machine may do there; see `EtcdOptions`. */
export interface EtcdSettings {
  /** The addresses of the members, such as "127.0.0.1:2379". */
  readonly addresses: readonly string[];
  /** Undefined: without TLS. */
  readonly credentials: EtcdCredentials | undefined;
  readonly auth: { readonly username: string; readonly password: string } | undefined;
  readonly prefix: string;
  readonly compact: boolean;
  readonly quotaBytes: number;
}

/** Certificates and keys in PEM format. */
export interface EtcdCredentials {
  /** The CA certificates used to verify etcd. Default: those that Node trusts. */
  readonly rootCertificate?: Uint8Array | undefined;
  /** The key of this client's certificate. Needed if etcd runs with `--client-cert-auth`. */
  readonly privateKey?: Uint8Array | undefined;
  /** This client's certificate, followed by any intermediate certificates. */
  readonly certChain?: Uint8Array | undefined;
}

/** The options that the replica's thread needs. */
export interface HostSettings {
  readonly machine: MachineSpec;
  readonly etcd: EtcdSettings;
  /** Whether to report each applied command to the app. */
  readonly trace: boolean;
  /** See `HostOptions`. */
  readonly checkReplay: boolean;
}

/** The `workerData` of the replica's thread. */
export interface HostData {
  readonly settings: HostSettings;
  /** The name of this host in events. */
  readonly name: string;
  /** The id of the replicated state machine. Undefined at the first start. */
  readonly cluster: string | undefined;
  /** See `HostOptions`. */
  readonly stuckMs: number;
  /** The id that seeds the state machine's module and constructor; see constructor-seed.ts. */
  readonly seed: string;
  /** The memory of `MachineCalls`. */
  readonly calls: SharedArrayBuffer;
  /** The app's preload flags that were omitted for this thread. */
  readonly leftOut: readonly string[];
  /** The port for the app's calls. */
  readonly channel: MessagePort;
}

/** Asks the replica's thread to take a step of a purge. */
export interface PurgeRequest {
  readonly kind: "purge";
  readonly id: number;
  readonly state: PurgeState;
}

/** A message from the replica's thread to the app's. */
export type ReplicaEvent =
  /** The replica has applied the log as of its start, and accepts calls. */
  | { readonly kind: "up"; readonly cluster: string; readonly hasMap: boolean }
  | { readonly kind: "needs-preloads" }
  /** The prefix has another seed than the state machine was loaded with. The thread exits next. */
  | { readonly kind: "needs-seed"; readonly seed: string }
  | { readonly kind: "snapshot"; readonly index: number; readonly bytes: number; readonly installed: boolean }
  | { readonly kind: "snapshot-failed"; readonly error: ErrorData }
  /** The replica has obtained or renewed this lease. */
  | { readonly kind: "lease"; readonly lease: bigint }
  /** etcd is nearly full; without an error: there is space again. */
  | { readonly kind: "full"; readonly error: ErrorData | undefined }
  /** Why requests to etcd currently fail; without an error: they succeed again. */
  | { readonly kind: "stall"; readonly error: ErrorData | undefined }
  /** A warning for the operator. Each is reported once. */
  | { readonly kind: "warning"; readonly code?: RaftErrorCode; readonly message: string }
  /** Answers the {@link PurgeRequest} with this id. */
  | { readonly kind: "purge"; readonly id: number; readonly outcome: PurgeAnswer | ErrorData }
  /** `progress` means that a snapshot chunk was written. */
  | ThreadReport;
