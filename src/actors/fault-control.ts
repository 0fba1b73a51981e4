import type { PeerId } from "../raft/message.ts";
import type { LinkRule } from "./transport/faults.ts";
import type { LabrpcProfile } from "./transport/labrpc.ts";

/**
 * Injects faults into the network between the peers, and between clients and peers. Each promise resolves once the
 * change has taken effect, and rejects with `ERR_UNKNOWN_PEER` or `ERR_INVALID_OPTION` if an argument is invalid.
 */
export interface Faults {
  /**
   * Blocks both directions between peers that share no group. Peers that are in no group form one more group. Replaces
   * the previous partition; calling it without groups removes the partition.
   */
  partition(...groups: readonly (readonly PeerId[])[]): Promise<void>;
  /** Blocks all links of a peer in both directions, until `connect` or `heal`. */
  isolate(id: PeerId): Promise<void>;
  /** Undoes `isolate`. Links to peers that are isolated themselves stay blocked. */
  connect(id: PeerId): Promise<void>;
  /** Removes every partition, isolation and rule, including those of clients. A `labrpc` profile stays in effect. */
  heal(): Promise<void>;
  /** Sets the rule for one direction of one link. `{}` removes it. */
  link(from: PeerId, to: PeerId, rule: LinkRule): Promise<void>;
  /** Sets the rule for all links between peers. `{}` removes it. */
  all(rule: LinkRule): Promise<void>;
  /**
   * Sets the peers that a client can reach, or a rule for its messages to and from all peers. `[]` cuts it off, and
   * `{}` removes the rule. Applies to calls made with the option `client: name`. A delayed request still arrives after
   * its call has timed out or was aborted. `duplicate` copies queries and the commands of sessions, but not a plain
   * `propose`, which is applied at most once; the first such call causes a warning.
   */
  client(name: string, reach: readonly PeerId[] | LinkRule): Promise<void>;
  /** Emulates the unreliable network of MIT's Raft lab. `undefined` turns the emulation off. */
  labrpc(profile: LabrpcProfile | undefined): Promise<void>;
}
