import { type Batch, EntryKind, EntryReader } from "../raft/entry.ts";
import type { ArchivedLog } from "./archived-log.ts";
import { readCatalog } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import type { Writers } from "./writers.ts";

const PAGE_BYTES = 1 << 20;

/** Whether the archive has every command of the log. It may lack entries that change no state. This writes nothing. */
export async function hasAllCommands(files: ArchiveFiles, writers: Writers, log: ArchivedLog): Promise<boolean> {
  const { tail } = await readCatalog(files);
  if (tail instanceof DamagedFile || tail?.kind !== "log" || !writers.owns(tail)) return false;
  for (let { lastIndex } = tail; lastIndex < log.committed; ) {
    const batches = (await log.read(lastIndex + 1, PAGE_BYTES))?.batches ?? [];
    const last = batches.at(-1);
    if (last === undefined || batches.some(hasCommand)) return false;
    lastIndex = last.lastIndex;
  }
  return true;
}

function hasCommand(batch: Batch): boolean {
  for (const entries = new EntryReader(batch, 0); entries.next(); ) {
    if (entries.kind === EntryKind.command || entries.kind === EntryKind.sessionCommand) return true;
  }
  return false;
}
