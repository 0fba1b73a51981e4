import { Supervisor } from "../../../actors/app/supervisor.ts";
import type { Action, Mark, Observation, Step } from "./steps.ts";
import { testFileOf } from "./test-file.ts";

/** Records the user's actions with the state of the cluster around each, for the equivalent test. */
export class Recorder {
  readonly #supervisor: Supervisor;
  readonly #isSlowMotion: boolean;
  readonly #marks: Mark[] = [];
  #testFile = "";
  #isClosed = false;

  constructor(supervisor: Supervisor, isSlowMotion: boolean) {
    this.#supervisor = supervisor;
    this.#isSlowMotion = isSlowMotion;
  }

  /** The text of the test file. Empty before the first action. */
  get testFile(): string {
    this.#update();
    return this.#testFile;
  }

  /** Records an action and its outcome. Resolves or rejects as `perform` does. */
  async record(action: Action, perform: (step: Step) => Promise<unknown>): Promise<void> {
    const step: Step = { action, outcome: "pending" };
    this.#marks.push({ edge: "begin", step, seen: this.#observe() });
    try {
      await perform(step);
      step.outcome = "done";
    } catch (error) {
      step.outcome = "failed";
      throw error;
    } finally {
      this.#marks.push({ edge: "end", step, seen: this.#observe() });
    }
  }

  /** Ends the test here. What happens to the cluster later is no result of the user's actions. */
  close(): void {
    this.#update();
    this.#isClosed = true;
  }

  #update(): void {
    if (this.#isClosed || this.#supervisor.stopReason !== undefined) return;
    const options = Supervisor.optionsOf(this.#supervisor);
    this.#testFile = testFileOf(this.#marks, this.#observe(), options, this.#isSlowMotion);
  }

  #observe(): Observation {
    const { outage, configuration } = this.#supervisor;
    return { peers: outage.peers, configuration };
  }
}
