import { joinBatches } from "../../raft/entry.ts";
import type { Raft } from "../../raft/raft.ts";
import type { PackedPage } from "../shared/protocol.ts";

/**
 * Copies committed entries into one buffer, for the archiver. The log's batches are views of larger buffers, which a
 * message would copy whole.
 * @returns undefined if the entry `from` is compacted, or not known to be committed.
 */
export function committedPage(
  { log, commitIndex }: Pick<Raft, "log" | "commitIndex">,
  from: number,
  maxBytes: number,
): PackedPage | undefined {
  const previousTerm = log.termAt(from - 1);
  if (previousTerm === undefined || from > commitIndex) return undefined;
  return { bytes: joinBatches(log.read(from, commitIndex, maxBytes)), previousTerm };
}
