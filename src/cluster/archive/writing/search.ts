import { checkBase } from "../base.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import { type BaseName, numberIn, padded, segmentFile } from "../format.ts";
import type { Writers } from "./writers.ts";

// The search for the missing files of a base. It may take longer than a run, so the directory records its position and
// its finding. Both only say where to look first, so a record that is stale or lost does no harm.

/** Finds a missing piece. */
export async function searchPieces(files: ArchiveFiles, { id }: BaseName): Promise<DamagedFile | undefined> {
  const manifest = await checkBase(files, id);
  return manifest instanceof DamagedFile ? manifest : undefined;
}

/**
 * Finds a missing segment between a base and `head`. It resumes an interrupted search, and then wraps around, since an
 * earlier segment may have been lost between the runs.
 */
export async function searchLog(files: ArchiveFiles, writers: Writers, base: BaseName, head: number) {
  async function searchRange(after: number, until: number): Promise<DamagedFile | undefined> {
    if (after >= until) return undefined;
    let last = after;
    const onPage = () => {
      void writers.recordSearch({ base: base.id, resumesAfter: last });
      return true;
    };
    for await (const number of files.list("log", numberIn, padded(after), onPage)) {
      if (number > last + 1) return new DamagedFile(`${files.url}/${segmentFile(number - 1)}`, "is missing");
      last = number;
      if (last >= until) break;
    }
    void writers.recordSearch({ base: base.id, resumesAfter: undefined });
    return undefined;
  }
  const recorded = writers.searchOf(base.id)?.resumesAfter ?? base.after;
  const position = Math.max(base.after, Math.min(recorded, head));
  return (await searchRange(position, head)) ?? searchRange(base.after, position);
}

/** Makes later runs look for this file before they rely on the base. It never rejects. */
export function recordLoss(files: ArchiveFiles, writers: Writers, { id }: BaseName, { where }: DamagedFile) {
  return writers.recordSearch({ base: id, missing: where.slice(`${files.url}/`.length) });
}

/** The file of a base that was recorded as missing, unless it has been brought back. */
export async function recordedLoss(files: ArchiveFiles, writers: Writers, { id }: BaseName) {
  const missing = writers.searchOf(id)?.missing;
  if (missing === undefined) return undefined;
  if (!(await files.has(missing))) return new DamagedFile(`${files.url}/${missing}`, "is missing");
  void writers.recordSearch({ base: id, missing: undefined });
  return undefined;
}
