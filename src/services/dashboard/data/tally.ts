import { deflateRawSync, inflateRawSync } from "node:zlib";
import * as v from "valibot";
import type { ScheduledWork, WorkCount } from "../../../index.ts";
import { HttpError } from "../http/errors.ts";

/** How many of the most frequent errors a tally keeps, and how many queues or methods with scheduled work. */
const MAX_GROUPS = 12;
const MAX_SCHEDULED = 50;
/** How many of the most frequent messages a tally keeps, and how many of those fit into a link. */
const MAX_MESSAGES = 30;
const MAX_LINKED_MESSAGES = 10;

const COUNT = v.number();
const COUNTS_BY_TEXT = v.array(v.tuple([v.string(), COUNT]));
const FILTER = v.union([v.object({ queue: v.string() }), v.object({ class: v.string(), method: v.string() })]);

const COUNTED = v.object({
  waiting: COUNT,
  /** A part of `waiting`. */
  retrying: COUNT,
  running: COUNT,
  failed: COUNT,
  /** The largest groups of errors. */
  errors: COUNTS_BY_TEXT,
  /** How many items have an error of another group. */
  otherErrors: COUNT,
  /** The most frequent errors as they are written. A count is a lower bound, unless these add up to all errors. */
  messages: COUNTS_BY_TEXT,
  scheduled: v.array(v.object({ filter: FILTER, count: COUNT, repeating: COUNT, lastDue: v.number() })),
  /** That of the first step. Undefined before it. */
  asOf: v.optional(v.number()),
  next: v.optional(v.string()),
});

/** The work that has been counted so far. It is complete if `next` is undefined. */
export type Counted = Readonly<v.InferOutput<typeof COUNTED>>;

export interface Tally extends Counted {
  readonly total: number;
  /** Otherwise `total` is a lower bound. */
  readonly isExact: boolean;
}

export const NOTHING: Counted = {
  waiting: 0,
  retrying: 0,
  running: 0,
  failed: 0,
  errors: [],
  otherErrors: 0,
  messages: [],
  scheduled: [],
};

/** Adds all of a step but its errors. */
export function withStep(counted: Counted, { waiting, running, failed, details, next }: WorkCount): Counted {
  return {
    ...counted,
    waiting: counted.waiting + waiting,
    retrying: counted.retrying + (details?.retrying ?? 0),
    running: counted.running + running,
    failed: counted.failed + failed,
    scheduled: merged([...counted.scheduled, ...(details?.scheduled ?? [])]),
    asOf: counted.asOf ?? details?.asOf,
    next,
  };
}

export function withFrequentErrors(
  counted: Counted,
  groups: ReadonlyMap<string, number>,
  messages: ReadonlyMap<string, number>,
): Counted {
  const sorted = byFrequency(groups);
  const otherErrors = sorted.slice(MAX_GROUPS).reduce((sum, [, count]) => sum + count, counted.otherErrors);
  return {
    ...counted,
    errors: sorted.slice(0, MAX_GROUPS),
    otherErrors,
    messages: byFrequency(messages).slice(0, MAX_MESSAGES),
  };
}

function byFrequency(counts: ReadonlyMap<string, number>): [string, number][] {
  return [...counts].sort(([, one], [, other]) => other - one);
}

/** How many items have an error that is not counted in `messages`. */
export function otherMessages({ errors, otherErrors, messages }: Counted): number {
  const sumOf = (counts: Counted["errors"]) => counts.reduce((sum, [, count]) => sum + count, 0);
  return sumOf(errors) + otherErrors - sumOf(messages);
}

/** Keeps the first ones, so that their counts are complete. */
function merged(all: readonly ScheduledWork[]): ScheduledWork[] {
  const byFilter = new Map<string, ScheduledWork>();
  for (const { filter, count, repeating, lastDue } of all) {
    const name = JSON.stringify(filter);
    const before = byFilter.get(name);
    if (before === undefined && byFilter.size === MAX_SCHEDULED) continue;
    byFilter.set(name, {
      filter,
      count: count + (before?.count ?? 0),
      repeating: repeating + (before?.repeating ?? 0),
      lastDue: Math.max(lastDue, before?.lastDue ?? 0),
    });
  }
  return [...byFilter.values()];
}

/** A link carries the tally, so that any process can continue it. */
export function encodeTally(tally: Tally): string {
  const linked = { ...tally, messages: tally.messages.slice(0, MAX_LINKED_MESSAGES) };
  return deflateRawSync(JSON.stringify(linked)).toString("base64url");
}

export function decodeTally(text: string): Counted {
  try {
    const json = inflateRawSync(Buffer.from(text, "base64url"), { maxOutputLength: 1 << 16 });
    return v.parse(COUNTED, JSON.parse(json.toString()));
  } catch {
    throw new HttpError(400, "This link to a count is incomplete. Begin the count again.");
  }
}
