import type { AskedQuery, Replay } from "./replay.ts";

/** How many replays are tried. A machine that goes wrong in half of its runs passes all with a chance of 1 in 256. */
const REPLAYS = 8;

const NONDETERMINISM =
  "The cause is nondeterminism: replays of the same log disagree. The machine may depend only on its own state, the " +
  "command and the context, and not on module variables, process.hrtime() or node:crypto. Another possible cause is a " +
  "module that captured Math.random or Date.now before it could be replaced: import flotilla/testing first.";
const QUERIES =
  "The cause is an earlier query: a replay differs too if it answers the same queries on the way. A query changes the " +
  "state, or fills a cache that apply does not clear.";
const ENCODED =
  "The cause is applyEncoded: a replay that calls it differs from one that calls only apply. Both must have the same " +
  "result and effect. It must copy the bytes that it keeps, and change nothing if it returns undefined.";
const PREPARATION =
  "The cause is prepareQuery: a replay that calls it differs from one that calls only query. It must not change any answer.";

/** A machine that differs from the full replay. */
export interface Suspect {
  readonly who: string;
  /** The last entry of the snapshot that its state began with; 0 if there was none. */
  readonly began: number;
  readonly isDurable: boolean;
  /** The queries that it has answered. */
  readonly asked: readonly AskedQuery[];
}

/** How to reproduce a difference in new replays. */
export interface Experiment<Seen> {
  readonly newReplay: () => Replay;
  /** The last entry that is applied before the difference shows. */
  readonly index: number;
  readonly observe: (replay: Replay) => Seen;
  readonly differ: (one: Seen, other: Seen) => boolean;
  /** Whether the commands up to `index` are known to have had equal results on all replicas. */
  readonly hasEqualResults: boolean;
  /** The queries that any replica has answered. A snapshot may have passed their effects on to the suspect. */
  readonly asked: readonly AskedQuery[];
}

/** Finds out by further replays why a machine differs from the full replay. @returns a few sentences. */
export function findCause<Seen>(suspect: Suspect, experiment: Experiment<Seen>): string {
  const { newReplay, index, observe, differ, hasEqualResults } = experiment;
  const expected = observe(newReplay().advanceTo(index));
  for (let count = 0; count < REPLAYS; count++) {
    const replay = newReplay();
    if ((!replay.repeatsTo(index) && hasEqualResults) || differ(expected, observe(replay))) return NONDETERMINISM;
  }
  const differs = (replay: Replay | undefined, asked: readonly AskedQuery[]) => {
    if (replay === undefined) return false;
    for (const one of inLogOrder(asked)) if (one.index <= index) replay.advanceTo(one.index).answer(one);
    return differ(expected, observe(replay.advanceTo(index)));
  };
  const histories = [suspect.asked, experiment.asked];
  if (differs(newReplay().using("applyEncoded"), [])) return ENCODED;
  if (histories.some((asked) => differs(newReplay(), asked))) return QUERIES;
  if (histories.some((asked) => differs(newReplay().using("prepareQuery"), asked))) return PREPARATION;
  const { who, began, isDurable } = suspect;
  if (began === 0) {
    return `The cause is probably rare nondeterminism: ${who} used no snapshot, and further replays agree.`;
  }
  const advice = isDurable
    ? "A durable machine's snapshot is its stored state: it must rebuild its fields from that in opened()."
    : "Either snapshot() omits part of the state or changes after it was taken, or restore() does not replace all of it.";
  return `The cause is the snapshot: ${who} was restored from that of entry ${began}, and replays without one agree. ${advice}`;
}

export function inLogOrder<Query extends Pick<AskedQuery, "index">>(queries: readonly Query[]): Query[] {
  return queries.toSorted((one, other) => one.index - other.index);
}
