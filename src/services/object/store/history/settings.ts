import type { StateWriter } from "../../../../machine/state-machine.ts";
import type { HistorySetting } from "../../classes/history-setting.ts";
import { LEDGER } from "../keys.ts";
import type { Ledger } from "./format.ts";
import { ledgerIn, logOf, saveLog } from "./records.ts";

/** Stores the setting of a class. When the recording stops, its entries still expire as they would have. */
export function setHistory(state: StateWriter, className: string, setting: HistorySetting): void {
  const ledger = ledgerIn(state);
  const others = ledger.recorded.filter((name) => name !== className);
  state.put(LEDGER, { ...ledger, recorded: setting ? [...others, className] : others } satisfies Ledger);
  if (!setting) return;
  const log = logOf(state, className);
  const since = ledger.recorded.includes(className) ? log.since : ledger.last;
  saveLog(state, { ...log, keepMs: setting.keepMs, since });
}

/** Hides all entries of a class. A sweep removes them. */
export function dropHistory(state: StateWriter, className: string): void {
  const log = logOf(state, className);
  if (log.dropped < log.last) saveLog(state, { ...log, dropped: log.last });
}
