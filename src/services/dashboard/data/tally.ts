import { deflateRawSync, inflateRawSync } from "node:zlib";
import type { ScheduledWork, WorkCount } from "../../../index.ts";
import { HttpError } from "../http/errors.ts";

/** How many of the most frequent errors a tally keeps, and how many queues or methods with scheduled work. */
const MAX_GROUPS = 12;
const MAX_SCHEDULED = 50;
/** How many of the most frequent messages a tally keeps, and how many of those fit into a link. */
const MAX_MESSAGES = 30;
const MAX_LINKED_MESSAGES = 10;

/** The work that has been counted so far. It is complete if `next` is undefined. */
export interface Counted {
  readonly waiting: number;
  /** A part of `waiting`. */
  readonly retrying: number;
  readonly running: number;
  readonly failed: number;
  /** The largest groups of errors. */
  readonly errors: readonly (readonly [group: string, count: number])[];
  /** How many items have an error of another group. */
  readonly otherErrors: number;
  /** The most frequent errors as they are written. A count is a lower bound, unless these add up to all errors. */
  readonly messages: readonly (readonly [message: string, count: number])[];
  readonly scheduled: readonly ScheduledWork[];
  /** That of the first step. Undefined before it. */
  readonly asOf?: number | undefined;
  readonly next?: string | undefined;
}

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
    const { errors, messages, scheduled, asOf, next, ...counts }: Counted = JSON.parse(json.toString());
    return {
      waiting: Number(counts.waiting),
      retrying: Number(counts.retrying),
      running: Number(counts.running),
      failed: Number(counts.failed),
      errors: errors.map(([group, count]) => [String(group), Number(count)]),
      otherErrors: Number(counts.otherErrors),
      messages: messages.map(([message, count]) => [String(message), Number(count)]),
      scheduled: scheduled.map(({ filter, count, repeating, lastDue }) => ({
        filter:
          "queue" in filter ? { queue: `${filter.queue}` } : { class: `${filter.class}`, method: `${filter.method}` },
        count: Number(count),
        repeating: Number(repeating),
        lastDue: Number(lastDue),
      })),
      asOf,
      next,
    };
  } catch {
    throw new HttpError(400, "This link to a count is incomplete. Begin the count again.");
  }
}
