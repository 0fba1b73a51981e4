import type { PeerId } from "../../raft/message.ts";

// Self-repair replaces `p2` with `p2-r1`, and that with `p2-r2`. The name alone is enough to finish a repair after a
// restart, also that of a version which recorded no successions.

const SUFFIX = /-r(\d{1,6})$/;
/** A peer's name has at most 64 characters. */
const MAX_ROOT_LENGTH = 56;

export function isReplacement(id: PeerId): boolean {
  return SUFFIX.test(id);
}

/** What a peer's name has in common with those of its replacements. */
export function rootOf(id: PeerId): string {
  return id.replace(SUFFIX, "").slice(0, MAX_ROOT_LENGTH);
}

/** @param used the ids that the cluster has ever had. */
export function nextReplacement(id: PeerId, used: readonly PeerId[]): PeerId {
  const root = rootOf(id);
  const numbers = used.map((other) => (rootOf(other) === root ? Number(SUFFIX.exec(other)?.[1] ?? 0) : 0));
  return `${root}-r${numbers.reduce((highest, number) => Math.max(highest, number), 0) + 1}`;
}
