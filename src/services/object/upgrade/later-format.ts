import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { decodeWithin } from "../../../machine/codec/codec.ts";
import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { SESSION_HEADER_BYTES } from "../../../machine/sessions.ts";
import { type Batch, EntryKind, EntryReader } from "../../../raft/entry.ts";
import type { BackupPart, OpenBackup } from "../../../storage/backup/read-backup.ts";
import { BULK_STEP, COMMIT, RECORD_OPENED, STORE_FORMAT, UPGRADE_STEP } from "../store/protocol.ts";

/*
 * The log in a backup or an archive can have a later format than the state before it. The store fails a command that it does
 * not know and continues, so a restored cluster would silently lack that command and each commit that follows from it.
 *
 * A later version announces its format with an UPGRADE_STEP. New codes count too, in case one precedes that step.
 */

/** The highest codes of this format. A test compares them with those that the store accepts. */
export const LAST_COMMAND = RECORD_OPENED;
export const LAST_EFFECT = BULK_STEP;

/** Passes on the parts of a backup of objects. @throws RaftError `ERR_MACHINE_MODULE` before a part of a later format. */
export default async function* untilLaterFormat({ header, parts }: OpenBackup): AsyncGenerator<BackupPart> {
  const format = (header.state?.version ?? 0) - OBJECT_VERSIONS;
  if (format > STORE_FORMAT) throw refusal(`the state has format ${format}`, "the upgrade");
  for await (const part of parts) {
    if (part.kind === "log") part.batches.forEach(checkBatch);
    yield part;
  }
}

function checkBatch(batch: Batch): void {
  for (const entry = new EntryReader(batch, batch.firstIndex); entry.next();) {
    const found = laterFeatureOf(commandAt(entry));
    if (found === undefined) continue;
    throw refusal(`entry ${entry.index} of the log has ${found}`, new Date(batch.time).toISOString());
  }
}

/** Undefined if the entry has none. */
function commandAt({ kind, bytes, start, end }: EntryReader): unknown {
  if (kind !== EntryKind.command && kind !== EntryKind.sessionCommand) return undefined;
  const from = kind === EntryKind.command ? start : start + SESSION_HEADER_BYTES;
  return from < end ? unlessThrown(() => decodeWithin(bytes, from, end, true)) : undefined;
}

/** Undefined also for a malformed command, which has failed in every format. */
function laterFeatureOf(command: unknown): string | undefined {
  if (!Array.isArray(command)) return undefined;
  const [code, format, , , , , effects] = command;
  if (isAbove(code, LAST_COMMAND)) return `the unknown command ${code}`;
  if (code === UPGRADE_STEP && isAbove(format, STORE_FORMAT)) return `format ${format}`;
  if (code !== COMMIT || !Array.isArray(effects)) return undefined;
  const unknown = effects.find((effect) => isAbove(effect?.[0], LAST_EFFECT));
  return unknown && `a commit with the unknown effect ${unknown[0]}`;
}

function isAbove(code: unknown, last: number): boolean {
  return Number.isInteger(code) && (code as number) > last;
}

function refusal(finding: string, since: string): RaftError {
  const problem = `a newer version of flotilla has written these objects: ${finding}, and this version reads formats up to ${STORE_FORMAT}`;
  return new RaftError("ERR_MACHINE_MODULE", `${problem}. Upgrade flotilla, or restore a state from before ${since}`);
}
