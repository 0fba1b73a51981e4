import { inspectShort } from "../../inspect-short.ts";
import type { Origin } from "./origin.ts";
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
const INVARIANT =
  "The cause is the invariant: a replay differs too if the invariant is called on the way. A query or a method that " +
  "it calls changes the state, or fills a cache that apply does not clear.";
/** How many of the invariant's queries a cause names. */
const MAX_NAMED = 5;
const ENCODED =
  "The cause is applyEncoded: a replay that calls it differs from one that calls only apply. Both must have the same " +
  "result and effect. It must copy the bytes that it keeps, and change nothing if it returns undefined.";
const PREPARATION =
  "The cause is prepareQuery: a replay that calls it differs from one that calls only query. It must not change any answer.";
const PASSED_ON =
  "Or the snapshot has passed on a difference from the deploy: replaying old commands gives another state than " +
  "restoring the old one, if only in the order of its items.";

/** A machine that differs from the full replay. */
export interface Suspect {
  readonly who: string;
  /** The last entry of the snapshot that its state began with; 0 if there was none. */
  readonly began: number;
  readonly isDurable: boolean;
  /** The queries that it has answered. */
  readonly asked: readonly AskedQuery[];
}

/** Where and how a difference shows. */
export interface Difference<Seen> {
  /** The last entry that is applied before the difference shows. */
  readonly index: number;
  readonly observe: (replay: Replay) => Seen;
  readonly differ: (one: Seen, other: Seen) => boolean;
  /** What the log has for the observation, if it is the result of a command. */
  readonly logged?: Seen;
}

/** How to reproduce a difference in new replays. */
interface Experiment<Seen> extends Difference<Seen> {
  readonly newReplay: () => Replay;
  /** Where those replays begin, if the machine was deployed. */
  readonly origin: Origin | undefined;
  /** Whether the commands up to `index` are known to have had equal results on all replicas. */
  readonly hasEqualResults: boolean;
  /** The queries that any replica has answered. A snapshot may have passed their effects on to the suspect. */
  readonly asked: readonly AskedQuery[];
  /** Calls the invariant, and ignores its verdict. */
  readonly inspect: (replay: Replay, onQuery: (query: unknown) => void) => void;
  /** Lists of the entries after which the invariant may have been called. */
  readonly inspections: readonly (readonly number[])[];
}

/** What a replay has shown. */
interface Trial<Seen> {
  readonly seen: Seen;
  /** Whether its results were those of the log. */
  readonly repeats: boolean;
  /** The first few queries of the invariant, as text. */
  readonly queries: ReadonlySet<string>;
}

/** Finds out by further replays why a machine differs from the full replay. @returns a few sentences. */
export function findCause<Seen>(suspect: Suspect, experiment: Experiment<Seen>): string {
  const { newReplay, index, observe, differ } = experiment;
  const plain = trial(experiment, []);
  const deviates = ({ seen, repeats }: Trial<Seen>) => repeats !== plain.repeats || differ(plain.seen, seen);
  for (let count = 0; count < REPLAYS; count++) if (deviates(trial(experiment, []))) return NONDETERMINISM;
  // The log's results are those of the full replay, which answers no query but those of the invariant.
  if (!plain.repeats) return blameInvariant(suspect, experiment, deviates) ?? NONDETERMINISM;
  const differs = (replay: Replay | undefined, asked: readonly AskedQuery[]) => {
    if (replay === undefined) return false;
    for (const one of inLogOrder(asked)) if (one.index <= index) replay.advanceTo(one.index).answer(one);
    return differ(plain.seen, observe(replay.advanceTo(index)));
  };
  const histories = [suspect.asked, experiment.asked];
  if (differs(newReplay().using("applyEncoded"), [])) return ENCODED;
  if (histories.some((asked) => differs(newReplay(), asked))) return QUERIES;
  if (histories.some((asked) => differs(newReplay().using("prepareQuery"), asked))) return PREPARATION;
  const invariant = blameInvariant(suspect, experiment, deviates);
  if (invariant !== undefined) return invariant;
  const { who, began, isDurable } = suspect;
  if (experiment.origin !== undefined && began <= experiment.origin.index)
    return blameDeploy(suspect, experiment.origin);
  if (began === 0) {
    return `The cause is probably rare nondeterminism: ${who} used no snapshot, and further replays agree.`;
  }
  const advice = isDurable
    ? "A durable machine's snapshot is its stored state: it must rebuild its fields from that in opened()."
    : "Either snapshot() omits part of the state or changes despite frozenView, or restore() does not rebuild all of it.";
  const restored = `${who} was restored from that of entry ${began}, and replays without one agree. ${advice}`;
  if (experiment.origin === undefined) return `The cause is the snapshot: ${restored}`;
  return `The cause is the snapshot or the deploy: ${restored} ${PASSED_ON}`;
}

function blameDeploy({ who }: Suspect, { restoredAt }: Origin): string {
  return (
    `The cause is probably the deploy: the full replay has begun with the previous machine's state after entry ${restoredAt}, and ` +
    `${who} with an earlier one. So the new machine gives an old command another meaning, or does not restore or migrate all of ` +
    "the old state. Keep the old rules for the commands of an older context.version, or leave appliesSince out."
  );
}

/** The cause, if a replay that calls the invariant deviates from one that does not. */
function blameInvariant<Seen>(
  { began }: Suspect,
  experiment: Experiment<Seen>,
  deviates: (trial: Trial<Seen>) => boolean,
): string | undefined {
  // A restore may have cleared what the invariant left behind, or have passed it on.
  for (const after of new Set([began, 0])) {
    for (const entries of experiment.inspections) {
      const inspected = entries.filter((entry) => entry > after && entry <= experiment.index);
      const tried = trial(experiment, inspected);
      if (!deviates(tried)) continue;
      const queries = [...tried.queries].join(", ");
      return queries === "" ? INVARIANT : `${INVARIANT} Its queries include ${queries}.`;
    }
  }
  return undefined;
}

/** Makes a new replay, which calls the invariant after each of the entries in `inspected`. */
function trial<Seen>(experiment: Experiment<Seen>, inspected: readonly number[]): Trial<Seen> {
  const { newReplay, index, observe, differ, logged, hasEqualResults, inspect } = experiment;
  const replay = newReplay();
  const queries = new Set<string>();
  let repeats = true;
  for (const entry of inspected.toSorted((one, other) => one - other)) {
    if (!replay.repeatsTo(entry)) repeats = false;
    inspect(replay, (query) => {
      if (queries.size < MAX_NAMED) queries.add(inspectShort(query));
    });
  }
  if (!replay.repeatsTo(index)) repeats = false;
  const seen = observe(replay);
  if (logged !== undefined && differ(logged, seen)) repeats = false;
  return { seen, repeats: repeats || !hasEqualResults, queries };
}

export function inLogOrder<Query extends Pick<AskedQuery, "index">>(queries: readonly Query[]): Query[] {
  return queries.toSorted((one, other) => one.index - other.index);
}
