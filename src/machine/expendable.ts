import { type Batch, EntryKind, EntryReader } from "../raft/entry.ts";
import type { StateMachineKind } from "./release/kinds.ts";
import { SESSION_HEADER_BYTES } from "./sessions.ts";

/**
 * Whether the current entry is expendable: no result, query or work depends on it, so a restore may lack it, and nothing waits
 * for it to be archived.
 */
export type IsExpendable = (entry: EntryReader) => boolean;

/**
 * The code of the object store's command that adds figures of activity. It is defined here, below the store, because the peers and
 * the archiver recognize that command without loading the store. Logs contain it, so it must never change.
 */
export const ADD_ACTIVITY = 21;
/** In MessagePack, the high bits of the first byte of an array with up to 15 items. */
const FIXARRAY = 0x90;

/** Only the object store has expendable entries. */
export function expendableIn(kind: StateMachineKind): IsExpendable | undefined {
  return kind === "objects" ? isActivity : undefined;
}

/** Whether all entries of a batch are expendable. It stops at the first that is not. */
export function isAllExpendable(batch: Batch, isExpendable: IsExpendable): boolean {
  for (const entries = new EntryReader(batch, 0); entries.next();) if (!isExpendable(entries)) return false;
  return true;
}

/** Figures of activity may need entries without a command too: one opens their session, or replaces them after a timeout. */
function isActivity({ kind, bytes, start, end }: EntryReader): boolean {
  if (kind !== EntryKind.sessionCommand) return false;
  const at = start + SESSION_HEADER_BYTES;
  return at === end || (at + 1 < end && ((bytes[at] as number) & 0xf0) === FIXARRAY && bytes[at + 1] === ADD_ACTIVITY);
}
