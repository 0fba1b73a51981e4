import { blindDelete } from "../../../../machine/built-in-writer.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { nameOf } from "../../common/object-names.ts";
import { CLASS_LOG_PREFIX, historyKey, LEDGER, latestEntryKey, objectHistoryKey, tombstoneKey } from "../keys.ts";
import type { ClassLog, Ledger, StoredEntry, Tombstone } from "./format.ts";

/** That of a store which has never had an entry or a setting. */
export const EMPTY_LEDGER: Ledger = { recorded: [], last: 0, gaps: [], erasures: 0, scanned: 0, finished: 0 };

export function ledgerIn(state: StateReader): Ledger {
  return (state.get(LEDGER) as Ledger | undefined) ?? EMPTY_LEDGER;
}

/** That of a class which has never had an entry or a setting. */
export function emptyLog(className: string): ClassLog {
  return { class: className, keepMs: null, last: 0, since: 0, dropped: 0, swept: 0, latestAt: 0, skewMs: 0 };
}

export function logOf(state: StateReader, className: string): ClassLog {
  return (state.get(CLASS_LOG_PREFIX + className) as ClassLog | undefined) ?? emptyLog(className);
}

export function logsIn(state: StateReader): ClassLog[] {
  return Array.from(state.entries({ prefix: CLASS_LOG_PREFIX }), ([, log]) => log as ClassLog);
}

export function saveLog(state: StateWriter, log: ClassLog): void {
  state.put(CLASS_LOG_PREFIX + log.class, log);
}

/** The log after an entry was appended to it. */
export function withEntry(log: ClassLog, position: number, at: number): ClassLog {
  const latestAt = Math.max(log.latestAt, at);
  return { ...log, last: position, latestAt, skewMs: Math.max(log.skewMs, latestAt - at) };
}

export function removeEntry(state: StateWriter, className: string, id: string, position: number): void {
  const object = nameOf(className, id);
  blindDelete(state, historyKey(className, position));
  blindDelete(state, objectHistoryKey(object, position));
  if (state.get(latestEntryKey(object)) === position) blindDelete(state, latestEntryKey(object));
}

/** About how many characters an entry has. */
export function lengthOf([id, , , body, baseline = ""]: StoredEntry): number {
  return id.length + body.length + baseline.length;
}

/** Looks up the tombstones of objects, each once. It reads nothing if no erasure is pending. */
export function tombstonesIn(state: StateReader, { finished, erasures }: Ledger) {
  const found = new Map<string, Tombstone | undefined>();
  return (object: string): Tombstone | undefined => {
    if (finished < erasures && !found.has(object)) found.set(object, state.get(tombstoneKey(object)) as Tombstone);
    return found.get(object);
  };
}
