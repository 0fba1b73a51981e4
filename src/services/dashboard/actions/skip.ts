import { html } from "hono/html";
import { performance } from "../../../timers.ts";
import { type App, READ } from "../data/app.ts";
import { until } from "../data/lists/deadline.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { type Content, loadCard, note, table } from "../view/elements.ts";
import { showValue } from "../view/value.ts";
import type { Action } from "./action.ts";

/** Skips a consumer's next event. Its position makes this idempotent. */
export const skip: Action = {
  name: "skip",
  back: () => [""],

  async preview({ app, params }) {
    const name = required(params, "consumer");
    const consumer = (await app.consumers()).find((one) => one.name === name);
    const position = Number(required(params, "position"));
    if (consumer?.next !== position) throw movedOn();
    const content = [
      html`<p>The consumer continues with the next event, and never handles this one. This cannot be undone.</p>`,
      await loadCard("The event", showEvent(app, consumer.position, position)),
    ];
    return { title: `Skip 1 event of ${name}?`, content, confirm: "Skip the event", isDestructive: true };
  },

  async run({ app, params }) {
    if (!(await app.skipEvent(required(params, "consumer"), Number(required(params, "position"))))) throw movedOn();
    return {};
  },
};

function movedOn(): HttpError {
  return new HttpError(409, "The consumer is no longer at this event, so there is nothing to skip.");
}

function showEvent(app: App, after: number, position: number): Promise<Content> {
  // An erased event is passed over, and the loop would then wait for a later one.
  return until(performance.now() + READ.timeoutMs, async (signal) => {
    for await (const event of app.events({ after, signal })) {
      if (event.position !== position) break;
      const rows = Object.entries(event).map(([name, value]) => [name, showValue(value)]);
      return table([], rows, "pairs");
    }
    return note("It cannot be read. Its object may have been erased.");
  });
}
