// The faults that last for a whole run: lossy links, slow links and slow disks.
import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { number, type Parser } from "../../text/parsers.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { Row } from "./bench.ts";
import { combinations, flagOf, listOf, option, type Values } from "./options.ts";

/** The faults of one row. It has those whose flags are on the command line, even with the value 0. */
export type Conditions = {
  /** The probability that a message between two peers is lost. */
  readonly drop?: number;
  /** The one-way delay of each message between two peers. */
  readonly delayMs?: number;
  /** How much longer each write of every peer takes. */
  readonly diskMs?: number;
};

const MILLISECONDS = number(0, 60_000);

const linkDelay: Parser<number> = (text) => {
  const ms = MILLISECONDS(text);
  if (ms === 0 || ms >= 1) return ms;
  throw new UsageError("expected 0 or at least 1, since a timer cannot wait less than a millisecond");
};

/** A cluster that loses every message has nothing to measure, and other tools read 1 as 1 %. */
const loss: Parser<number> = (text) => {
  const probability = unlessThrown(() => number(0, 1)(text));
  if (probability !== undefined && probability < 1) return probability;
  throw new UsageError("expected a probability from 0 to below 1, where 0.01 is 1 %");
};

export const CONDITION_OPTIONS = {
  drop: option(listOf(loss), "probabilities that a message between peers is lost; 0.05 is 5 %", "0"),
  delayMs: option(listOf(linkDelay), "one-way delays of each link between peers: 0, or at least 1", "0"),
  diskMs: option(listOf(MILLISECONDS), "times that are added to each write of every peer", "0"),
};

/** The flags of the faults that apply to links. */
export const LINK_FLAGS = ["drop", "delay-ms"];
export const CONDITION_FLAGS = [...LINK_FLAGS, "disk-ms"];

const NOTES: Readonly<Record<keyof Conditions, string>> = {
  drop: '"drop" is the probability that a message between two peers is lost: 0.05 is 5 %. Clients lose none.',
  delayMs: '"delayMs" is the one-way delay between two peers, so a round trip takes twice that. Clients have no delay.',
  diskMs: '"diskMs" is added to each write of every peer, which does nothing else meanwhile.',
};

const NAMES = Object.keys(CONDITION_OPTIONS) as (keyof Conditions)[];

/** Every combination of the lists that are on the command line. Without any, that is one without faults. */
export function conditionsOf(values: Values<typeof CONDITION_OPTIONS>, specified: ReadonlySet<string>): Conditions[] {
  const names = NAMES.filter((name) => specified.has(flagOf(name, CONDITION_OPTIONS[name])));
  return combinations<Conditions>(Object.fromEntries(names.map((name) => [name, values[name]])));
}

export function hasFaults(conditions: Conditions): boolean {
  return NAMES.some((name) => (conditions[name] ?? 0) > 0);
}

/** Adds the conditions to the parameters of a row, and explains them in its notes. */
export function rowUnder<One extends Row>(conditions: Conditions, row: One) {
  const notes = NAMES.filter((name) => name in conditions).map((name) => NOTES[name]);
  const parameters: One["parameters"] & Conditions = { ...row.parameters, ...conditions };
  return { ...row, parameters, notes: [...(row.notes ?? []), ...notes] };
}

/** The notes for a row of reads. Without its lease a leader pays for more than the fault alone. */
export function notesOnReads({ drop = 0, delayMs = 0 }: Conditions): string[] {
  const note =
    "The leader uses no lease while its links lose or delay messages, so each read that is not local then waits for a round of messages.";
  return drop > 0 || delayMs > 0 ? [note] : [];
}

/**
 * Injects the faults. Call it once the state is filled, which they would only slow down. A value of 0 sets no rule, so
 * that its row is that of a healthy cluster. `faults.heal()` ends the faults of the links.
 */
export async function applyConditions(
  { faults, peers }: Pick<Supervisor, "faults" | "peers">,
  { drop = 0, delayMs = 0, diskMs = 0 }: Conditions,
): Promise<void> {
  if (drop > 0 || delayMs > 0) await faults.all({ drop, delayMs });
  if (diskMs > 0) await Promise.all(peers.map(({ id }) => faults.disk(id, { delayMs: diskMs })));
}
