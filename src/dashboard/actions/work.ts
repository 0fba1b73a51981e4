import { html } from "hono/html";
import { countWork, scanWork } from "../data/scans.ts";
import { filterOf, selectionIn, type WorkKind } from "../data/work.ts";
import { pick } from "../http/params.ts";
import { card, note, table } from "../view/elements.ts";
import { cut, plural } from "../view/text.ts";
import { continueCount, formatTally, workItem } from "../view/work.ts";
import type { Action } from "./action.ts";

const VERBS = {
  retry: { label: "Retry", effect: "What has failed gets a new series of attempts, and what is waiting runs now." },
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
    back: ({ params }) =>
      params.get("back") === "object"
        ? ["object", pick(params, ["class", "id"])]
        : [kind.page, pick(params, ["state", "queue", "class"])],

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
      const confirm = `${label} ${formatTally(tally, kind.noun)}`;
      const content = [
        html`<p>${effect}</p>`,
        continueCount(context, name, tally),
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
