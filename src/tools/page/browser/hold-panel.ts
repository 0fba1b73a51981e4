import type { HoldView } from "../frame.ts";
import type { HoldAction } from "../manual-fault.ts";
import { isRefusal } from "../refusal.ts";
import { byId, html, write } from "./dom.ts";

/** The form that starts a hold, and the list of its messages. */
export class HoldPanel {
  readonly #inject: (action: HoldAction) => void;
  readonly #ends = [byId<HTMLSelectElement>("hold-from"), byId<HTMLSelectElement>("hold-to")];
  readonly #type = byId<HTMLSelectElement>("held-type");
  /** The lines by hold and message. They are kept, so that a new message neither closes one nor swallows a click. */
  readonly #lines = new Map<string, HTMLElement>();

  constructor(inject: (action: HoldAction) => void) {
    this.#inject = inject;
    byId("hold").addEventListener("click", () => {
      const [from, to] = this.#ends.map(({ value }) => value || undefined);
      inject({ kind: "hold", action: "start", match: { from, to } });
    });
    for (const action of ["release", "discard"] as const) {
      byId(action).addEventListener("click", () => inject({ kind: "hold", action }));
    }
  }

  /** Offers these peers as the ends of a link. */
  offer(ids: readonly string[]): void {
    for (const end of this.#ends.filter(({ textContent }) => textContent !== `any${ids.join("")}`)) {
      end.replaceChildren(new Option("any", ""), ...ids.map((id) => new Option(id)));
    }
  }

  show(hold: HoldView | undefined): void {
    const { id = 0, match = {}, count = 0, messages = [] } = hold ?? {};
    [byId("hold-form").hidden, byId("holding").hidden] = [hold !== undefined, hold === undefined];
    write(byId("hold-count"), `Holding ${count} from ${match.from ?? "any"} to ${match.to ?? "any"}`);
    this.#type.onchange = () => this.show(hold);
    for (const [, { type }] of messages) {
      if (this.#type.namedItem(type) === null) this.#type.add(html("option", { name: type }, type));
    }
    const shown = messages.filter(([, { type }]) => ["", type].includes(this.#type.value));
    const wanted = new Map(shown.map((entry) => [`${id} ${entry[0]}`, entry]));
    for (const [key, line] of this.#lines) if (!wanted.has(key) && this.#lines.delete(key)) line.remove();
    const list = byId("held");
    for (const [at, [key, entry]] of [...wanted].entries()) {
      if (!this.#lines.has(key)) this.#lines.set(key, list.insertBefore(this.#draw(id, entry), list.children.item(at)));
    }
  }

  #draw(hold: number, [message, fields]: HoldView["messages"][number]): HTMLElement {
    const { from, to, type, ...rest } = fields;
    const name = "entries" in rest && rest.entries.length === 0 ? "heartbeat" : type;
    const lines = Object.entries(rest).map(([field, value]) => `${field}: ${JSON.stringify(value)}`);
    const summary = html("summary", {}, `${from} → ${to} ${isRefusal(fields) ? "✕ " : ""}${name}`);
    const buttons = (["deliver", "drop"] as const).map((action) => {
      const button = html("button", { type: "button", name: action }, action === "drop" ? "Drop" : "Deliver");
      button.addEventListener("click", () => this.#inject({ kind: "hold", action, hold, message }));
      return button;
    });
    return html("li", {}, html("details", {}, summary, html("pre", {}, lines.join("\n"))), ...buttons);
  }
}
