import { integer } from "../../text/parsers.ts";
import type { Row } from "./bench.ts";
import type { BenchResult } from "./document.ts";
import { option, switchOption, type Values } from "./options.ts";

/** The options of the benchmarks that also run in virtual time. */
export const VIRTUAL_OPTIONS = {
  virtual: switchOption("runs a simulated cluster in virtual time, with the same figures on any machine"),
  seed: option(integer(0, 2 ** 32 - 1), "the seed of the first run; with --virtual it determines all figures", "1"),
};

export type VirtualValues = Values<typeof VIRTUAL_OPTIONS>;

/** The figures are those of the simulated cluster: `LATENCY_MS`, `SPAWN_MS` and `planOf` in tools/testing/virtual. */
const ASSUMPTIONS =
  "It assumes that a message takes 0.02 to 0.2 ms, a write 0.05 to 0.3 ms and the start of a peer 1 ms, before any delay that the flags add. " +
  "Steps cost no time, however large the commands or the state, so there are no rates, CPU figures or snapshots under load.";

/** The note of a script's row whose loop ran on a simulated cluster. */
export const VIRTUAL_LOOP_NOTE =
  "These times are virtual: they consist of simulated delays and timeouts, and steps cost no time. So there are no rates and no CPU figures.";
const VIRTUAL_SERIES = "flotilla, virtual";

/** Whether a result is known to be in virtual time. */
export function isVirtualResult({ series, notes = [] }: BenchResult): boolean {
  return series === VIRTUAL_SERIES || notes.includes(VIRTUAL_LOOP_NOTE);
}

/** Marks a row that is measured in virtual time, and says what that assumes. Any other stays as it is. */
export function virtualRow<One extends Row>({ virtual, seed }: VirtualValues, row: One): One {
  if (!virtual) return row;
  const note = `Time is virtual, and --seed ${seed} gives these figures on any machine. ${ASSUMPTIONS}`;
  return { ...row, series: VIRTUAL_SERIES, notes: [note, ...(row.notes ?? [])] };
}
