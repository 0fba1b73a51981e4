import { workerData } from "node:worker_threads";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueQuery } from "../../../src/cluster/kv/map/key-value-types.ts";

/** A map that can crash the supervisor's thread, by sending it an invalid message. */
export default class SupervisorKiller extends KeyValueMap {
  override query(query: KeyValueQuery | { readonly op: "kill-supervisor" }) {
    if (query.op !== "kill-supervisor") return super.query(query);
    // It expects a list of packets. A string would be iterated, and ignored as packets of an unknown peer.
    workerData.rpc.postMessage(null);
    return 0;
  }
}
