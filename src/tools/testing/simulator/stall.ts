import type { Raft } from "../../../raft/raft.ts";

/**
 * What a process has just drained from its inbox:
 * - `mail`: anything.
 * - `entries`, `truncation`, `install`: new entries, conflicting entries or a snapshot from a leader, not yet on disk.
 */
export type Taken = "mail" | "entries" | "truncation" | "install";

/** Captures the current log. @returns a function that reports the rarest kind of input received since. */
export function watchLog(raft: Pick<Raft, "role" | "log" | "snapshot">): () => Taken {
  const { snapshot } = raft;
  const { lastIndex, lastTerm } = raft.log;
  return () => {
    const { log } = raft;
    if (raft.snapshot !== snapshot) return "install";
    if (log.termAt(lastIndex) !== lastTerm) return "truncation";
    return raft.role !== "leader" && log.lastIndex > lastIndex ? "entries" : "mail";
  };
}
