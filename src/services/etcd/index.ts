/** `flotilla/etcd`: a cluster that serves etcd's v3 API to etcd clients. */

import { checkRuntime } from "../../base/system/runtime.ts";

export { EtcdError } from "./errors.ts";
export { Etcd } from "./etcd.ts";
export type { LimitOptions, Limits } from "./limits.ts";
export { etcdMachine } from "./machine.ts";
export type { KeptHistory } from "./member/auto-compaction.ts";
export type { ServeOptions } from "./options.ts";
export { type StartOptions, serveEtcd, startEtcd } from "./start.ts";

checkRuntime();
