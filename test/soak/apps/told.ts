import type { ClusterConfiguration } from "../../../src/cluster/monitoring/cluster-event.ts";
import type { History } from "../load.ts";

/** Parses the output of `under-load.ts`. */
export class Told {
  readonly #histories = new Map<string, History>();
  #rest = "";
  isExiting = false;
  hasAcknowledged = false;
  /** The configuration after the last acknowledged change of the members. */
  configuration: ClusterConfiguration | undefined;

  /** Adds output. @param text may begin and end within a line. */
  add(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      const [what, key = "", number] = line.split(" ");
      if (what === "exiting") this.isExiting = true;
      else if (what === "c") this.configuration = JSON.parse(key);
      else if (what === "a") {
        this.#historyOf(key).acknowledged.push(Number(number));
        this.hasAcknowledged = true;
      } else if (what === "u") this.#historyOf(key).unknown.push(Number(number));
    }
  }

  /** The outcomes of the commands so far. The command that was under way may have been applied too. */
  histories(): History[] {
    return [...this.#histories.values()].map((history) => {
      const last = Math.max(0, ...history.acknowledged, ...history.unknown);
      return { ...history, acknowledged: [...history.acknowledged], unknown: [...history.unknown, last + 1] };
    });
  }

  #historyOf(key: string): History {
    const history = this.#histories.get(key) ?? { key, acknowledged: [], refused: [], unknown: [] };
    this.#histories.set(key, history);
    return history;
  }
}
