import { insert } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { classIn, idIn } from "../../common/object-names.ts";
import { keptIn } from "../events/event-log.ts";
import { erasureKey, historyKey, LEDGER, latestEntryKey, objectHistoryKey, tombstoneKey } from "../keys.ts";
import { type Effect, ENTRY, EVENT } from "../protocol.ts";
import { timelineIn } from "../restore-gaps.ts";
import { StoredObject } from "../stored-object.ts";
import { changesBetween } from "./changes.ts";
import type { ClassLog, Ledger, StoredEntry, Tombstone } from "./format.ts";
import { ledgerIn, logOf, saveLog, withEntry } from "./records.ts";

/**
 * Appends the entries of a commit. It must precede the other effects, since a baseline is read from the rows that the
 * commit has not changed yet.
 *
 * An entry of the kind "erased" also hides the object's earlier entries, and the events that precede it among the effects.
 * @param now the executor's wall clock.
 */
export function appendEntries(state: StateWriter, effects: readonly Effect[], now: number): void {
  let { last, erasures, ...ledger } = pastRestores(state, ledgerIn(state));
  let [, lastEvent] = keptIn(state);
  const logs = new Map<string, ClassLog>();
  for (const effect of effects) {
    if (effect[0] === EVENT) lastEvent++;
    if (effect[0] !== ENTRY) continue;
    beginStep();
    const [, object, kind, body] = effect;
    const log = logs.get(classIn(object)) ?? logOf(state, classIn(object));
    const entry: StoredEntry =
      kind === "changed" && isFirst(state, object, log)
        ? [idIn(object), now, kind, body, changesBetween(new StoredObject(state, object), undefined)]
        : [idIn(object), now, kind, body];
    insert(state, historyKey(log.class, ++last), entry);
    insert(state, objectHistoryKey(object, last), 0);
    state.put(latestEntryKey(object), last);
    logs.set(log.class, withEntry(log, last, now));
    if (kind !== "erased") continue;
    state.put(erasureKey(++erasures), object);
    state.put(tombstoneKey(object), [erasures, last, lastEvent] satisfies Tombstone);
  }
  for (const log of logs.values()) saveLog(state, log);
  state.put(LEDGER, { ...ledger, last, erasures } satisfies Ledger);
}

/** Whether no retained entry tells the fields that the object has now. */
function isFirst(state: StateReader, object: string, { since, dropped }: ClassLog): boolean {
  return ((state.get(latestEntryKey(object)) as number | undefined) ?? 0) <= Math.max(since, dropped);
}

/** After a restore, positions continue where those of events do, which is beyond all that were issued; see positions.ts. */
function pastRestores(state: StateReader, ledger: Ledger): Ledger {
  const [, floor = 0] = timelineIn(state)?.[1].at(-1) ?? [];
  return ledger.last >= floor ? ledger : { ...ledger, last: floor, gaps: [...ledger.gaps, [ledger.last, floor]] };
}
