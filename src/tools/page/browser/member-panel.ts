import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { ManualFault } from "../manual-fault.ts";
import { byId, html } from "./dom.ts";

type Change = Extract<ManualFault, { kind: "promote" | "remove" | "transfer" | "destroy" }>["kind"];

const BUTTONS: Readonly<Record<Change, readonly [text: string, title: string]>> = {
  transfer: ["Lead", "Transfers the leadership to it."],
  promote: ["Promote", "Makes it a voter once it has caught up."],
  remove: ["Remove", "Removes it from the cluster for good, and deletes its folder."],
  destroy: ["Destroy disk", "Deletes its store. With the option repair, a new peer replaces it."],
};

/** The buttons that change the membership and transfer the leadership. */
export class MemberPanel {
  /** Whether there are buttons that destroy disks. */
  canDestroyDisks = false;
  readonly #inject: (fault: ManualFault) => void;
  /** The state for which the buttons were last rendered. */
  #drawn = "";

  constructor(inject: (fault: ManualFault) => void) {
    this.#inject = inject;
    byId("add").addEventListener("click", () => inject({ kind: "add", learner: false }));
    byId("add-learner").addEventListener("click", () => inject({ kind: "add", learner: true }));
  }

  /** Updates the buttons to match the current members. */
  show(peers: readonly PeerStatus[]): void {
    const wanted = JSON.stringify([this.canDestroyDisks, peers.map(({ id, isLearner }) => [id, isLearner])]);
    if (wanted === this.#drawn) return;
    this.#drawn = wanted;
    const rows = peers.map(({ id, isLearner }) => {
      const changes: Change[] = [isLearner ? "promote" : "transfer", "remove"];
      if (this.canDestroyDisks) changes.push("destroy");
      const cells = changes.map((kind) => html("td", {}, this.#button(kind, id)));
      return html("tr", {}, html("th", { scope: "row" }, id), ...cells);
    });
    byId("members").replaceChildren(html("table", {}, ...rows));
  }

  #button(kind: Change, peer: string): HTMLElement {
    const [text, title] = BUTTONS[kind];
    const button = html("button", { type: "button", title, "aria-label": `${text} ${peer}` }, text);
    button.addEventListener("click", () => this.#inject({ kind, peer }));
    return button;
  }
}
