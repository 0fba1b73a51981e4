import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import { required } from "../http/params.ts";
import type { Action } from "./action.ts";

export const pause = queueAction(
  "pause",
  "Pause",
  "No process starts its tasks until you resume it. Running tasks finish, and new ones are kept.",
);
export const resume = queueAction("resume", "Resume", "Those that are due start at once.");

function queueAction(name: "pause" | "resume", label: string, effect: string): Action {
  return {
    name,
    back: () => [""],

    async preview({ app, params }) {
      const queue = required(params, "queue");
      const pending = (await app.queues()).find((one) => one.name === queue)?.pending ?? 0;
      const content = html`<p>It has ${plural(pending, "pending task")}. ${effect}</p>`;
      return { title: `${label} the queue ${queue}?`, content, confirm: label };
    },

    async run({ app, params, by }, { idempotencyKey }) {
      await app[`${name}Queue`](required(params, "queue"), { by, idempotencyKey });
      return {};
    },
  };
}
