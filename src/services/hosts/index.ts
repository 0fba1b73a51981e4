/** `flotilla/hosts`: the same replicated state machines on several hosts, which share an etcd cluster. */

import { checkRuntime } from "../../base/system/runtime.ts";

export { Host, type HostOf } from "./host.ts";
export { type MoveFromEtcdOptions, type MoveResult, moveFromEtcd, moveToEtcd } from "./moving/move.ts";
export type { EtcdOptions, HostOptions } from "./options.ts";
export type { EtcdCredentials } from "./settings.ts";

checkRuntime();
