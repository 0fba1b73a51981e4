import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import type { Receipt } from "../protocol.ts";
import { putReceipt, readReceipts } from "../receipts.ts";
import type { Tasks } from "./tasks.ts";
import { latestNumber, readSlot, sinceFor, type Timers } from "./timers.ts";
import { matches, stateOf } from "./work-filter.ts";
import type { BulkAnswer, BulkItem, BulkStep } from "./work-protocol.ts";

/*
 * A bulk action selects its items with a scan, and then changes them in steps; see api/bulk-actions.ts.
 *
 * With an idempotency key, a receipt holds its progress. A repetition makes its own selection, in which a retried item may
 * appear again. But that item then has a number above `latest` or, if it has kept its number, one up to `passed`.
 * A repetition selects nothing above `latest`, so it also leaves the work that has come since.
 * An item that is still to be handled must keep its number, so the steps use its `since`. Before format 14 they used the number
 * of its record, which changes with a lease, or when it becomes the head of its group.
 */

/** `passed` is the number of the last item so far, and `latest` the highest one in the store when the action began. */
type Progress = readonly [count: number, isDone: boolean, passed: number, latest: number];

/** Decodes the result in the receipt of a bulk action. */
export function progressIn([, , result]: Receipt) {
  const [[count, isDone, passed, latest]]: [Progress] = JSON.parse(result);
  return { count, isDone, passed, latest };
}

/** For a scan of all receipts, whose keys are hashes. A method's result can have exactly this form too. */
export function mayBeProgress(result: string): boolean {
  return /^\[\[\d+,(true|false),(-1|\d+),\d+\]\]$/.test(result);
}

/** What a step shares with the other effects of its commit. `now` is the executor's wall clock. */
interface CommitContext {
  readonly state: StateWriter;
  readonly timers: Timers;
  readonly tasks: Tasks;
  readonly now: number;
}

export function takeBulkStep(context: CommitContext, step: BulkStep): BulkAnswer {
  const { state, timers, now } = context;
  const handle = (items: readonly BulkItem[]) => items.filter((item) => change(context, step, item)).length;
  if (step.receipt === undefined) return { count: step.count + handle(step.items), isDone: step.isLast };

  const [key, fingerprint, retentionMs] = step.receipt;
  const [stored] = readReceipts(state, [key]);
  const receipt = stored && stored[0] >= now ? stored : undefined;
  if (receipt !== undefined && receipt[1] !== fingerprint) return false;
  const before = receipt
    ? progressIn(receipt)
    : { count: step.count, isDone: false, passed: -1, latest: timers.latest ?? latestNumber(state) };
  if (before.isDone) return { count: before.count, isDone: true };
  const { passed, latest } = before;
  // A cancelled item is gone, so it cannot be handled twice.
  const items = step.items.filter(([, , number]) => step.action === "cancel" || (number > passed && number <= latest));
  const count = before.count + handle(items);
  const progress: Progress = [count, step.isLast, items.at(-1)?.[2] ?? passed, latest];
  putReceipt(state, key, [now + retentionMs, fingerprint, JSON.stringify([progress])]);
  return { count, isDone: step.isLast };
}

/** @returns whether the action applies to the item. */
function change({ state, timers, tasks, now }: CommitContext, step: BulkStep, item: BulkItem): boolean {
  beginStep();
  const { action, filter, bySince } = step;
  const [object, key, selectedNumber] = item;
  const slot = readSlot(state, object, key);
  if (slot.stored === undefined) return false;
  const [[number, work], since] = [slot.stored, sinceFor(action, object, slot.stored)];
  if (!matches(filter, [object, key, work], since, now)) return false;
  if (filter.kind === "task") {
    if (action === "cancel") tasks.cancel(object, key);
    else if (stateOf(work, now) === "running") return false;
    else if (work.due === null) tasks.retry(object, key, now);
    else tasks.makeDue(object, key, now);
  } else if (action === "cancel") timers.replace(slot, null);
  // The timer has run or was replaced meanwhile, and its successor must not run early.
  else if ((bySince ? since : number) !== selectedNumber) return false;
  else if (work.due === null) timers.resolveFailed(object, key, now);
  else if (work.due > now) timers.replace(slot, { ...work, due: now });
  return true;
}
