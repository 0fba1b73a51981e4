/** A replay diverged from its record. The message gives the location and both values. */
export class ReplayError extends Error {
  override readonly name = "ReplayError";
  /** The number of the step in the record, from 0; -1 for the start. */
  readonly step: number;

  constructor(step: number, call: string, what: string) {
    super(step < 0 ? `${call}: ${what}` : `step ${step}, ${call}: ${what}`);
    this.step = step;
  }
}
