import type { PeerStatus } from "../../actors/shared/status-table.ts";
import { formatBytes } from "../../base/quantities.ts";
import { foldWords, splitTable } from "../../tools/text/table.ts";

/** The cluster and its clients at one moment. */
export interface Snapshot {
  readonly seconds: number;
  /** The title of the current step of the script. */
  readonly step: string;
  readonly peers: readonly PeerStatus[];
  readonly acked: number;
  readonly unknown: number;
  /** Commands acknowledged within the last second. */
  readonly perSecond: number;
  readonly elections: number;
}

/** Padded for the usual values, so that the columns do not move between frames. */
const HEADING = ["peer", "state   ", "role         ", "term", " commit", "applied", "     log", "start"];

/** The lines of the live view: a row for each peer, and the clients' figures. */
export function table(snapshot: Snapshot, width: number): string[] {
  const { seconds, step, peers, acked, unknown, perSecond, elections } = snapshot;
  const rows = peers.map((peer) => [
    peer.id,
    peer.state.padEnd("given-up".length),
    (peer.state === "up" ? peer.role : "").padEnd("pre-candidate".length),
    String(peer.currentTerm),
    String(peer.commitIndex),
    String(peer.lastApplied),
    formatBytes(peer.logBytes),
    String(peer.incarnation),
  ]);
  return [
    ...foldWords(`flotilla demo ${seconds.toFixed(1).padStart(5)} s   ${step}`, width),
    ...splitTable([HEADING, ...rows], 1, width, "left").flatMap((lines) => ["", ...lines]),
    "",
    ...foldWords(`${acked} commands, ${perSecond}/s; ${unknown} with unknown outcome; ${elections} elections`, width),
  ];
}

/** The colour of a line of the table as an SGR code: green for the leader, red for a peer that is not up. */
export function colourOf(line: string, peers: readonly PeerStatus[]): number | undefined {
  const peer = peers.find(({ id }) => line.startsWith(`${id} `));
  if (peer === undefined) return undefined;
  if (peer.state !== "up") return 31;
  return peer.role === "leader" ? 32 : undefined;
}
