import { RaftError } from "../../base/errors/errors.ts";
import { type Batch, EntryKind, EntryReader } from "../../raft/entry.ts";
import type { ArchivedLog } from "./archived-log.ts";
import { readEnd } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import { recordedLoss } from "./writing/search.ts";
import type { Writers } from "./writing/writers.ts";

const PAGE_BYTES = 1 << 20;

/**
 * How an archive relates to a directory's log. Entries that change no state, or are expendable, do not count.
 * - `complete`: it continues this directory's history, and has every command.
 * - `copy`: the directory is a restored or an outdated copy, which has nothing to send.
 * - `incomplete`: it lacks commands, or may, as after a takeover from this directory or the loss of a file.
 */
export type Coverage = "complete" | "copy" | "incomplete";

/** Compares the archive with the log. This writes nothing to either. */
export async function coverageOf(files: ArchiveFiles, writers: Writers, log: ArchivedLog): Promise<Coverage> {
  const { tail, bases } = await readEnd(files);
  if (tail instanceof DamagedFile || tail?.kind !== "log") return "incomplete";
  if (tail.cluster !== writers.cluster) return writers.lastUrl === undefined ? "copy" : "incomplete";
  if (!(await hasNoCommandAfter(tail.lastIndex, log))) return "incomplete";
  if (!writers.owns(tail)) return "copy";
  const base = bases.at(-1);
  const loss = base && (await recordedLoss(files, writers, base));
  return loss === undefined ? "complete" : "incomplete";
}

/** Why a read-only process waits for an archive that is incomplete. */
export function notSent(url: string): RaftError {
  const problem = `the archive ${url} may lack the directory's last commands, and a read-only process does not send them`;
  const advice = 'Call archived() in a process without readOnly, or read with archive.wait: "none"';
  return new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}`);
}

async function hasNoCommandAfter(index: number, log: ArchivedLog): Promise<boolean> {
  for (let lastIndex = index; lastIndex < log.committed;) {
    const batches = (await log.read(lastIndex + 1, PAGE_BYTES))?.batches ?? [];
    const last = batches.at(-1);
    if (last === undefined || batches.some((batch) => hasCommand(batch, log))) return false;
    lastIndex = last.lastIndex;
  }
  return true;
}

function hasCommand(batch: Batch, { isExpendable }: ArchivedLog): boolean {
  for (const entries = new EntryReader(batch, 0); entries.next();) {
    const isCommand = entries.kind === EntryKind.command || entries.kind === EntryKind.sessionCommand;
    if (isCommand && !isExpendable?.(entries)) return true;
  }
  return false;
}
