import type { MessageType, PeerId } from "../../raft/message.ts";
import type { LinkFault, LinkTable } from "../transport/link-memory.ts";
import { TYPE_CODES } from "../transport/wire.ts";

/** One direction of the link between two peers: its traffic since the cluster started, and its current fault. */
export interface LinkStatus {
  readonly from: PeerId;
  readonly to: PeerId;
  /** How many messages of each type have arrived. */
  readonly byType: Readonly<Record<MessageType, number>>;
  /** How many messages were lost, to an injected fault or because one of the peers was down. */
  readonly lost: number;
  /** The effect of the injected faults: none; some messages are lost, delayed or duplicated; or all are lost. */
  readonly fault: LinkFault;
}

const TYPES = Object.entries(TYPE_CODES) as readonly [MessageType, number][];

/** The status of each link between two peers. */
export function linkStatuses(table: LinkTable, peers: readonly PeerId[]): LinkStatus[] {
  return peers.flatMap((from) =>
    peers
      .filter((to) => to !== from)
      .map((to) => {
        const link = table.link(from, to);
        const byType = Object.fromEntries(TYPES.map(([type, code]) => [type, table.arrived(link, code)])) as Record<
          MessageType,
          number
        >;
        return { from, to, byType, lost: table.lost(link), fault: table.fault(link) };
      }),
  );
}
