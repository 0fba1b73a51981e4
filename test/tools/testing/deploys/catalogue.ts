import type { SimulateOptions, SimulationReport } from "../../../../src/tools/testing/index.ts";
import { reportOf } from "../fixtures/report-of.ts";
import type * as cards from "./cards-next.ts";
import type * as stock from "./stock-next.ts";

const REPLAY = /^replaying the old commands .*gives another state/;
const THROWS = /^the command .* \d+ throws when it is replayed/;
const SUCCEEDS = /^the command .* no longer throws when it is replayed/;
const PEERS_DIFFER = /^two peers differ after/;
const RESTORE = /^the new machine cannot restore/;
const MIGRATE = /^the new machine cannot migrate/;
const REFUSED = /^the deploy is refused even after a clean stop/;
const CARD = /card \d+ has undefined/;
const MISCOUNT = /free and \d+ held, but \w+ in the house/;

/** What the failure of each bug must say. */
const CARD_BUGS: Record<keyof typeof cards.BUGS, RegExp> = {
  "a fee that old commands pay too": REPLAY,
  "a fee that asks for the machine's version instead of the command's": REPLAY,
  "a new limit that refuses old commands": THROWS,
  "a result in place of an error, also for old commands": SUCCEEDS,
  "a renamed command whose old name is gone": THROWS,
  "a card that now closes itself when it is empty": SUCCEEDS,
  "another random number that is drawn before the card's code": REPLAY,
  "a new counter that a replay fills and an old snapshot does not": REPLAY,
  "a new index that is not built from an old snapshot": REPLAY,
  "cents in restore, but old commands in euros": REPLAY,
  "cents in old commands, but an old snapshot in euros": REPLAY,
  "a last id that is guessed from the cards of an old snapshot": REPLAY,
  "a new field that restore fills from the clock": PEERS_DIFFER,
  "a restore that reads only the new format": RESTORE,
  "a renamed field that restore does not find in an old snapshot": CARD,
  "a beginRestore that reads only the new format": /beginRestore/,
  "a new order of the cards that only a replay gives to old ones":
    /has different answers.*The cause is [\w ]*the deploy/s,
  "a switch to a durable state": RESTORE,
};

const STOCK_BUGS: Record<keyof typeof stock.BUGS, RegExp> = {
  "a new limit that refuses old commands": THROWS,
  "holds that now expire, also for old commands": THROWS,
  "old commands that write the new format before the migration": REPLAY,
  "old commands that write the new format, without a migration": REPLAY,
  "empty shelves that are now deleted, also by old commands": REPLAY,
  "a migration that adds to what old commands have counted": REPLAY,
  "a new format without migrate": MISCOUNT,
  "a migration that waits for the wrong version": MISCOUNT,
  "a migration whose version was not raised": MISCOUNT,
  "a migration that converts the keys of other kinds too": MISCOUNT,
  "a migration that takes an empty shelf for a missing one": MISCOUNT,
  "a migration that throws for a key without a slash": MIGRATE,
  "a migration that meets its own writes": MIGRATE,
  "a migration that numbers the holds with a variable of its module": PEERS_DIFFER,
  "an async migration": MIGRATE,
  "an opened that expects the migrated state": /opened\(\) gets before any migration/,
  "a version that was lowered": REFUSED,
  "a higher version with neither migrate nor appliesSince": REFUSED,
};

/** Whether each correct deploy would be refused after a restore. */
const CARD_DEPLOYS: Record<keyof typeof cards.CORRECT, boolean> = {
  "the same rules under a higher version": false,
  "a fee for new commands only": false,
  "a fee without the old rules": true,
  "a fee under the same version": true,
  "results and errors of another shape": false,
  "cents, with old commands and snapshots converted": false,
  "a new counter of new commands": false,
  "a new index, whose order depends on where it was built": false,
  "compressed snapshots": false,
  "snapshots in the format of node:v8": false,
  "snapshots in a text format of its own": false,
};

const STOCK_DEPLOYS: Record<keyof typeof stock.CORRECT, boolean> = {
  "the same rules under a higher version": false,
  "a new limit for new commands only": false,
  "a new limit under the same version": true,
  "a migration, with the old rules": false,
  "a migration, without the old rules": true,
  "a migration that draws ids and reads the clock": false,
  "a migration over two versions": false,
  "a migration that recounts what old commands have counted": false,
  "a format that is converted by new commands": false,
  "an opened that reads both formats": false,
};

/** A next release of `cards.ts`, which is in memory, or of `stock.ts`, which is durable. */
interface Release {
  readonly name: string;
  readonly variant: string;
}

function rowsOf<Expected>(tables: Record<string, Record<string, Expected>>): (Release & { expected: Expected })[] {
  return Object.entries(tables).flatMap(([name, table]) =>
    Object.entries(table).map(([variant, expected]) => ({ name, variant, expected })),
  );
}

export const BUGS = rowsOf({ cards: CARD_BUGS, stock: STOCK_BUGS });
export const CORRECT = rowsOf({ cards: CARD_DEPLOYS, stock: STOCK_DEPLOYS });

/** Simulates the deploy of a release, in this thread. */
export function simulateDeploy({ name, variant }: Release, options: SimulateOptions): Promise<SimulationReport> {
  const machine = { module: new URL(`./${name}-next.ts`, import.meta.url), options: { variant } };
  return reportOf({ machine, from: new URL(`./${name}.ts`, import.meta.url), threads: 0, shrink: false, ...options });
}
