import type { MessagePort } from "node:worker_threads";
import type { ErrorData } from "../actors/shared/protocol.ts";
import type { MachineSpec } from "../machine/load.ts";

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

/** Certificates and keys in the PEM format. */
export interface EtcdCredentials {
  /** The certificates of the authorities that may have signed those of etcd. Default: those that Node trusts. */
  readonly rootCertificate?: Uint8Array | undefined;
  /** The key of this client's certificate. Needed if etcd runs with `--client-cert-auth`. */
  readonly privateKey?: Uint8Array | undefined;
  /** This client's certificate, and those between it and the authority. */
  readonly certChain?: Uint8Array | undefined;
}

/** What the thread of a host's replica needs of the options. */
export interface HostSettings {
  readonly machine: MachineSpec;
  readonly etcd: EtcdSettings;
  /** Whether the app wants to know each command that is applied. */
  readonly trace: boolean;
}

/** The `workerData` of the replica's thread. */
export interface HostData {
  readonly settings: HostSettings;
  /** The name of this host in events. */
  readonly name: string;
  /** The id of the replicated state machine. Undefined at the first start. */
  readonly cluster: string | undefined;
  /** The memory of `MachineCalls`. */
  readonly calls: SharedArrayBuffer;
  /** The flags with preloads of the app that this thread was started without. */
  readonly leftOut: readonly string[];
  /** The port for the app's calls. */
  readonly channel: MessagePort;
}

/** A message from the replica's thread to the app's. */
export type ReplicaEvent =
  /** The replica has applied what was in the log when it began, and takes calls. */
  | { readonly kind: "up"; readonly cluster: string }
  | { readonly kind: "needs-preloads" }
  | { readonly kind: "failed"; readonly error: ErrorData }
  | { readonly kind: "state"; readonly index: number; readonly bytes: number; readonly installed: boolean }
  /** etcd is nearly full; without an error: there is room again. */
  | { readonly kind: "full"; readonly error: ErrorData | undefined }
  /** Why requests to etcd fail at present; without an error: they succeed again. */
  | { readonly kind: "trouble"; readonly error: ErrorData | undefined }
  /** Something that the operator should change. Each is told once. */
  | { readonly kind: "warning"; readonly message: string }
  /** A part of a state was written. */
  | { readonly kind: "progress" }
  | { readonly kind: "stopped" };
