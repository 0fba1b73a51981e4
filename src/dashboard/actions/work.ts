import { html } from "hono/html";
import { countWork, scanWork } from "../data/scans.ts";
import { filterOf, selectionIn, type WorkKind } from "../data/work.ts";
import { card, note, table } from "../view/elements.ts";
import { cut, formatCount, plural } from "../view/text.ts";
import { continueCount, formatTally, workItem } from "../view/work.ts";
import type { Action } from "./action.ts";

const VERBS = {
  retry: {
    label: "Retry",
    effect: "What has failed gets a new series of attempts, and what is waiting runs now, even if it is not due.",
  },
  cancel: {
    label: "Cancel",
    effect: "Cancelled work is removed, and will not be attempted again. This cannot be undone.",
  },
};

/** Retries or cancels all that match a filter. A single item is a filter with its key. */
export function workAction(kind: WorkKind, verb: keyof typeof VERBS): Action {
  const name = `${verb}-${kind.page}`;
  const { label, effect } = VERBS[verb];
  return {
    name,
    isLong: true,
    // The parameter `list` is the filter of the list in which a single item was chosen.
    back({ params }) {
      const list = selectionIn(new URLSearchParams(params.get("list") ?? params));
      return [list.id === undefined ? kind.page : "object", list];
    },

    async preview(context) {
      const { app, params } = context;
      const selection = selectionIn(params);
      const [tally, { items }] = await Promise.all([
        countWork(app, kind, selection, params.get("counted")),
        scanWork(app, kind, selection, 1),
      ]);
      if (tally.total === 0 && tally.next === undefined)
        return {
          title: `No ${kind.page} match`,
          content: note("They have ended, or changed their state."),
          confirm: undefined,
        };
      const conditions = Object.entries(selection).map(([key, value]) => [
        key === "error" ? "error contains" : key,
        cut(value, 600),
      ]);
      // A retry leaves running tasks alone.
      const total = tally.total - (verb === "retry" ? tally.running : 0);
      const confirm = `${label} ${formatTally({ ...tally, total }, kind.noun)}`;
      const states = (["failed", "waiting", "running"] as const).map(
        (state) => `${formatCount(tally[state])} ${state}`,
      );
      const content = [
        html`<p>${effect}</p>`,
        selection.state === undefined && html`<p>Counted: ${states.join(", ")}.</p>`,
        !tally.isExact && continueCount(context, name, tally),
        selection.key === undefined && card("All that match this when you confirm", table([], conditions, "pairs")),
        items.map((item) => card(tally.total === 1 ? `The ${kind.noun}` : "For example", workItem(context, item))),
      ];
      return { title: `${confirm}?`, content, confirm, isDestructive: verb === "cancel" };
    },

    async run({ app, params }, { idempotencyKey, report }) {
      const onProgress = (count: number) => report(`${plural(count, kind.noun)} so far.`);
      return { count: await app[kind[verb]](filterOf(selectionIn(params)), { idempotencyKey, onProgress }) };
    },
  };
}
