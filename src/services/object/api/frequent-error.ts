import { errorGroupOf } from "../common/error-group.ts";
import { QUEUE_MARK } from "../common/object-names.ts";
import { ask } from "../executor/store-reads.ts";
import { type Outage, RECENT_MS } from "../health/outages.ts";
import type { Served } from "../serving/serve.ts";
import type { Query } from "../store/protocol.ts";
import type { WorkCount, WorkFilter } from "../store/work/work-protocol.ts";
import type { Limits } from "./work-scans.ts";

/** A scan ends after this many steps, or once it has seen this many errors. A health check must not grow with the work. */
const MAX_STEPS = 8;
const SAMPLE = 1_000;

/** How many tasks, timers or calls have each error. */
type Counts = Map<string, number>;

/**
 * The error that most of an outage's tasks, timers or calls have. This process has seen only its own attempts, and the store
 * has only the work that remains. So each gives a lower bound, and the highest one decides.
 * @param source see `findOutages`.
 */
export async function frequentError(served: Served, source: string, { method, since }: Outage, limits: Limits) {
  const from = Math.min(since, served.backend.clock.wall() - RECENT_MS);
  const filter = { kind: source.startsWith(QUEUE_MARK) ? "task" : "timer", class: source, from } as const;
  const states = method === undefined ? (["retrying", "failed"] as const) : [];
  const [texts, groups]: [Counts, Counts] = [new Map(), new Map()];
  for (const state of states) await addStored(served, { ...filter, state }, texts, groups, limits);
  const own = (await served.activity?.errorsOf(source, limits))?.filter(({ isFault, at }) => isFault && at >= from);
  for (const seen of own ?? []) {
    const recent = [...seen.texts].filter(([, { at }]) => at >= from);
    for (const [text, { count }] of recent) raise(texts, text, count);
    const total = recent.reduce((sum, [, { count }]) => sum + count, seen.others);
    raise(groups, errorGroupOf(seen.text), total);
  }
  return mostFrequent(texts, groups);
}

async function addStored(served: Served, filter: WorkFilter, texts: Counts, groups: Counts, limits: Limits) {
  let from: string | undefined = "";
  for (let step = 0, seen = 0; step < MAX_STEPS && seen < SAMPLE && from !== undefined; step++) {
    const query: Query = { ask: "count work", filter, from, now: served.backend.clock.wall(), details: true };
    const { errors, details, waiting, failed, next }: WorkCount = await ask<WorkCount>(served.session, query, limits);
    for (const { error, count } of errors) add(texts, error, count);
    for (const { group, count } of details?.errorGroups ?? []) add(groups, group, count);
    seen += waiting + failed;
    from = next;
  }
}

/** An error that quotes an id has another text each time. So the texts that do not repeat count together, as their group. */
function mostFrequent(texts: Counts, groups: Counts): string | undefined {
  for (const [text, count] of texts) if (count > 1) add(groups, errorGroupOf(text), -count);
  const error = highest([...texts, ...groups]);
  const members = [...texts].filter(([text, count]) => count <= 1 && errorGroupOf(text) === error);
  return typicalOf(members.map(([text]) => text)) ?? error;
}

/** The text whose words most of the others share. It stands for its group, which would also hide a status code. */
function typicalOf(texts: readonly string[]): string | undefined {
  const wordsOf = (text: string) => [...new Set(text.split(/\W+/))];
  const counts: Counts = new Map();
  for (const word of texts.flatMap(wordsOf)) add(counts, word, 1);
  return highest(texts.map((text) => [text, wordsOf(text).reduce((sum, word) => sum + (counts.get(word) ?? 0), 0)]));
}

function highest(counts: [string, number][]): string | undefined {
  return counts.sort(([, one], [, other]) => other - one)[0]?.[0];
}

function add(counts: Counts, error: string, count: number): void {
  counts.set(error, (counts.get(error) ?? 0) + count);
}

function raise(counts: Counts, error: string, count: number): void {
  counts.set(error, Math.max(counts.get(error) ?? 0, count));
}
