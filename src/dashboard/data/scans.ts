import { deflateRawSync, inflateRawSync } from "node:zlib";
import { performance } from "../../timers.ts";
import { HttpError } from "../http/errors.ts";
import type { App } from "./app.ts";
import { filterOf, type Selection, type WorkItem, type WorkKind } from "./work.ts";

/** A scan begins no further step after this time. A page runs its scans concurrently, and so answers within a second. */
const BUDGET_MS = 400;
/** How many of the most frequent errors a tally keeps. */
const MAX_GROUPS = 12;

export interface FoundWork {
  readonly items: readonly WorkItem[];
  readonly next: string | undefined;
  /** Whether the time ran out before the page was full. */
  readonly isPartial: boolean;
}

export async function scanWork(
  app: App,
  kind: WorkKind,
  selection: Selection,
  limit: number,
  after?: string,
): Promise<FoundWork> {
  const deadline = performance.now() + BUDGET_MS;
  const items: WorkItem[] = [];
  let next = after;
  do {
    const step = await app[kind.scan](filterOf(selection), { after: next, limit: limit - items.length });
    items.push(...step.items);
    next = step.next;
  } while (next !== undefined && items.length < limit && performance.now() < deadline);
  return { items, next, isPartial: next !== undefined && items.length < limit };
}

/** What has been counted so far. It is complete if `next` is undefined. */
interface Counted {
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
  readonly errors: readonly (readonly [error: string, count: number])[];
  readonly next: string | undefined;
}

export interface Tally extends Counted {
  readonly total: number;
  /** Otherwise `total` is a lower bound. */
  readonly isExact: boolean;
}

const NOTHING: Counted = { waiting: 0, running: 0, failed: 0, errors: [], next: undefined };

/** @param resumed the result of {@link encodeTally}, to continue that count. */
export async function countWork(
  app: App,
  kind: WorkKind,
  selection: Selection,
  resumed: string | null,
): Promise<Tally> {
  const deadline = performance.now() + BUDGET_MS;
  const start = resumed === null ? NOTHING : decodeTally(resumed);
  const errors = new Map(start.errors);
  let { waiting, running, failed, next } = start;
  do {
    const step = await app[kind.count](filterOf(selection), { after: next });
    waiting += step.waiting;
    running += step.running;
    failed += step.failed;
    for (const { error, count } of step.errors) errors.set(error, (errors.get(error) ?? 0) + count);
    next = step.next;
  } while (next !== undefined && performance.now() < deadline);
  const frequent = [...errors].sort(([, one], [, other]) => other - one).slice(0, MAX_GROUPS);
  const seen = waiting + running + failed;
  const exact = next === undefined ? seen : await storedTotal(app, kind, selection);
  return { waiting, running, failed, errors: frequent, next, total: exact ?? seen, isExact: exact !== undefined };
}

/** Each queue counts its failed tasks, so the most common selection needs no scan for its total. */
async function storedTotal(
  app: App,
  kind: WorkKind,
  { state, queue, ...rest }: Selection,
): Promise<number | undefined> {
  if (kind.noun !== "task" || state !== "failed" || Object.keys(rest).length > 0) return undefined;
  const queues = (await app.queues()).filter(({ name }) => queue === undefined || name === queue);
  return queues.reduce((total, { failed }) => total + failed, 0);
}

/** A link carries the tally, so that any process can continue it. */
export function encodeTally(tally: Tally): string {
  return deflateRawSync(JSON.stringify(tally)).toString("base64url");
}

function decodeTally(text: string): Counted {
  try {
    const json = inflateRawSync(Buffer.from(text, "base64url"), { maxOutputLength: 1 << 16 });
    const { waiting, running, failed, errors, next }: Counted = JSON.parse(json.toString());
    return {
      waiting: Number(waiting),
      running: Number(running),
      failed: Number(failed),
      errors: errors.map(([error, count]) => [String(error), Number(count)]),
      next,
    };
  } catch {
    throw new HttpError(400, "This link to a count is incomplete. Begin the count again.");
  }
}
