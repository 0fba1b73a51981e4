import { type Expected, needsSurvey, Unmigrated } from "../runner/unmigrated.ts";
import type { Layouts, LayoutsText } from "../store/protocol.ts";
import { merged } from "./store/survey.ts";
import type { Population, SurveyQuery, SurveyStep } from "./store/survey-protocol.ts";

/** Takes the steps of one survey; see store/survey.ts. Its callers share them, and a later one continues after a failure. */
export class Survey {
  /** Undefined until it is complete. */
  result: readonly Population[] | undefined;
  #query: SurveyQuery;
  readonly #className: string;
  #found: readonly Population[] = [];
  #inFlight: Promise<void> | undefined;

  constructor(className: string) {
    this.#className = className;
    this.#query = { ask: "survey", class: className };
  }

  /** Compares a class with its layouts, and takes the survey only if they are vague. @throws what `ask` throws. */
  async compare(expected: Expected, text: LayoutsText, ask: (query: SurveyQuery) => Promise<SurveyStep>) {
    const layouts: Layouts = JSON.parse(text);
    const surveyed = needsSurvey(layouts, expected) ? await this.complete(ask) : [];
    return new Unmigrated(this.#className, expected, layouts, surveyed);
  }

  /** @throws what `ask` throws. */
  async complete(ask: (query: SurveyQuery) => Promise<SurveyStep>): Promise<readonly Population[]> {
    while (this.result === undefined) {
      // The step of another caller may fail for that caller's signal.
      if (this.#inFlight !== undefined) await this.#inFlight.catch(() => {});
      else {
        this.#inFlight = this.#step(ask).finally(() => {
          this.#inFlight = undefined;
        });
        await this.#inFlight;
      }
    }
    return this.result;
  }

  async #step(ask: (query: SurveyQuery) => Promise<SurveyStep>): Promise<void> {
    const { populations, next } = await ask(this.#query);
    this.#found = merged([...this.#found, ...populations]);
    this.#query = { ...this.#query, after: next };
    if (next === undefined) this.result = this.#found;
  }
}
