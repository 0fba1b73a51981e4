import { html } from "hono/html";
import { formatCount, plural } from "../../../base/quantities.ts";
import type { ScheduledWork } from "../../../index.ts";
import type { Context } from "../context.ts";
import { countWork } from "../data/scans.ts";
import { type Selection, selectionIn, type WorkKind } from "../data/work.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { type Content, card, input, note } from "../view/elements.ts";
import { showTime } from "../view/value.ts";
import { scheduledList, scheduledName } from "../view/work.ts";
import type { Action } from "./action.ts";
import { describeCount, example, listOf, noMatch, runBulk, stillCounting } from "./work.ts";

/**
 * Makes the scheduled work of one queue or method due now. That may be next month's bills, so the user types the
 * count, unless it is a single item.
 */
export function runEarly(kind: WorkKind): Action {
  const name = `run-${kind.page}`;
  return {
    name,
    isLong: true,
    asksInPreview: true,
    back: (context) => listOf(context, kind),

    async preview(context) {
      const selection = scheduledIn(context.params);
      const tally = await countWork(context.app, kind, selection, context.params.get("counted"));
      if (!tally.isExact) return stillCounting(context, name, kind, tally);
      const [work, other] = tally.scheduled;
      if (work === undefined) return noMatch(kind);
      if (other !== undefined) {
        const content = card("Scheduled", scheduledList(context, kind, selection, tally));
        return { title: `Choose one ${kind.noun === "task" ? "queue" : "method"}`, content, confirm: undefined };
      }
      const counted = plural(work.count, kind.noun);
      const [title, confirm] = [`Run ${counted} of ${scheduledName(work.filter)} early?`, `Run ${counted} early`];
      const content = [
        describeEffect(kind, work),
        "queue" in work.filter && (await describeQueue(context, work.filter.queue)),
        describeCount(context, selection, tally),
        await example(context, kind, selection, work.count),
      ];
      const fields = work.count > 1 && input(`To confirm, type the number of ${kind.page}`, "number", "");
      const query = { ...work.filter, asOf: tally.asOf, expected: work.count };
      return { title, content, fields, confirm, isDestructive: true, query };
    },

    async run(context, execution) {
      const { params } = context;
      for (const part of [kind.noun === "task" ? "queue" : "method", "asOf"]) required(params, part);
      checkNumber(Number(required(params, "expected")), execution.input.get("number") ?? "");
      return { count: await runBulk(context, kind, "retry", scheduledIn(params), execution) };
    },
  };
}

function scheduledIn(params: URLSearchParams): Selection {
  return { ...selectionIn(params), state: "scheduled" };
}

function describeEffect({ noun }: WorkKind, { count, repeating, lastDue }: ScheduledWork): Content {
  const due = showTime(new Date(lastDue));
  return [
    count === 1
      ? html`<p>This ${noun} has not failed. It is due at ${due}, and runs now instead.</p>`
      : html`<p>These ${noun}s have not failed. The last is due at ${due}, and all run now instead.</p>`,
    repeating > 0 &&
      html`<p>${count === 1 ? "It repeats" : `Of them, ${formatCount(repeating)} repeat`}. <b>The early run uses up the next occurrence</b>, so nothing runs at that time. The later ones keep their times.</p>`,
  ];
}

async function describeQueue({ app }: Context, queue: string): Promise<Content> {
  const isPaused = (await app.queues()).some(({ name, isPaused }) => name === queue && isPaused);
  return isPaused
    ? html`<p><b>The queue is paused</b>, so nothing starts until you resume it.</p>`
    : note("A task still waits for a worker, for the earlier tasks of its group, and for the queue's rate.");
}

/** Accepts any separator of thousands, and the digits of a full-width keyboard. */
function checkNumber(expected: number, typed: string): void {
  if (expected === 1 || typed.normalize("NFKC").replace(/[\s,.'’]/g, "") === `${expected}`) return;
  const problem = `Nothing was run: you typed ${JSON.stringify(typed)}, but the count is ${formatCount(expected)}.`;
  throw new HttpError(400, `${problem} Go back, and type the count to confirm.`);
}
