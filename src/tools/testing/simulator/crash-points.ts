import type { Save } from "../../../raft/effects.ts";
import type { Role } from "../../../raft/state.ts";

/** The kinds of saves. A save with several kinds of changes counts as the rarest of them. */
export const SAVE_KINDS = ["state", "entries", "truncation", "chunk", "snapshot", "compaction", "install"] as const;
export type SaveKind = (typeof SAVE_KINDS)[number];

/**
 * The points at which a process may crash: wherever the driver calls out.
 * - `idle`: between two loop iterations.
 * - `mail`: after the process has drained its inbox, before the iteration.
 * - `commit`: at a disk transaction. A save or a sweep has one. Replacing a durable machine's state may take several,
 *   with `between commits` after the first.
 * - `reply`: when replies are sent to clients.
 * - `freeze`: when the machine provides the view from which a snapshot is made, or its on-disk state becomes one.
 */
export const CRASH_POINTS = [
  ...["idle", "mail", "before sending", "while sending", "after sending"],
  ...SAVE_KINDS.flatMap((kind) => [`before save: ${kind}`, `after save: ${kind}`]),
  ...["before sweep", "after sweep", "before apply", "after apply", "before reply", "after reply"],
  ...["before commit", "between commits", "freeze", "restore", "before opening", "after opening"],
] as readonly CrashPoint[];

export type CrashPoint =
  | `${"before" | "after"} ${`save: ${SaveKind}` | "sweep" | "apply" | "reply" | "opening" | "sending"}`
  | "before commit"
  | "between commits"
  | "while sending"
  | "idle"
  | "mail"
  | "freeze"
  | "restore";

/** A process is a follower while it opens its disk. */
const OPENING_POINTS: readonly CrashPoint[] = ["before opening", "after opening"];

/**
 * The points that a process passes when it saves entries or a snapshot from a leader. It became a follower when it
 * accepted them, in the same iteration. It may since have become a pre-candidate, if it stalled for an election timeout
 * or if the next item in its inbox was a leader-down notification.
 *
 * It cannot be a candidate or a leader yet, because other peers' pre-votes arrive in a later iteration. A peer that
 * needs no other votes has no leader to accept anything from.
 */
const ACCEPTING_POINTS: readonly CrashPoint[] = [
  ...(["restore", "between commits", "before save: install", "after save: install"] as const),
  ...(["before save: truncation", "after save: truncation"] as const),
];

/** The roles in which a process can pass a point. The simulator reaches all of them. */
export function rolesAt(point: CrashPoint): readonly [Role, ...Role[]] {
  if (OPENING_POINTS.includes(point)) return ["follower"];
  if (ACCEPTING_POINTS.includes(point)) return ["follower", "pre-candidate"];
  // A candidate has no entries to save: see `ACCEPTING_POINTS` for entries from a leader. If it was the leader before,
  // it saved the commands that it had accepted in the iteration in which it stepped down.
  if (point.endsWith("save: entries")) return ["follower", "pre-candidate", "leader"];
  return ["follower", "pre-candidate", "candidate", "leader"];
}

/** The points that processes rarely pass. */
export const RARE_POINTS: readonly [CrashPoint, ...CrashPoint[]] = [
  ...(["restore", "between commits", "freeze", "before sweep", "after sweep"] as const),
  ...(["truncation", "chunk", "snapshot", "compaction", "install"] as const).flatMap(
    (kind) => [`before save: ${kind}`, `after save: ${kind}`] as const,
  ),
];

export function saveKind({ snapshot, resetTo, compactTo, truncateFrom, chunks, batches }: Save): SaveKind {
  if (resetTo !== undefined) return "install";
  if (compactTo !== undefined) return "compaction";
  if (snapshot !== undefined) return "snapshot";
  if (truncateFrom !== undefined) return "truncation";
  if (chunks.length > 0) return "chunk";
  return batches.length > 0 ? "entries" : "state";
}

/** Thrown at the point where a simulated process crashes. */
export class Killed extends Error {
  override readonly name = "Killed";
  readonly point: CrashPoint;

  constructor(point: CrashPoint) {
    super(point);
    this.point = point;
  }
}
