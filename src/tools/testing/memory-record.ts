import type { RaftRecord, RecordedStep, RecordSink, RecordStart } from "../../actors/recording/record.ts";
import { invariant } from "../../base/errors/errors.ts";

/** Keeps the record of one incarnation in memory, for users who run the algorithm in their own thread. */
export class MemoryRecord implements RecordSink {
  #start: RecordStart | undefined;
  #steps: RecordedStep[] = [];

  start(start: RecordStart): void {
    this.#start = start;
  }

  step(step: RecordedStep): void {
    this.#steps.push(step);
  }

  flush(): void {
    // There is nothing to write.
  }

  /** What has been recorded so far. @throws InvariantError if recording has not started. */
  get record(): RaftRecord {
    invariant(this.#start !== undefined, () => "nothing was recorded yet");
    return { start: this.#start, steps: this.#steps, isCut: false };
  }

  /** Removes and returns the last step. Returns undefined if there is none. */
  takeStep(): RecordedStep | undefined {
    return this.#steps.pop();
  }
}
