/** A cluster did not do what a test expects. The message says what was expected, and what happened instead. */
export class LabError extends Error {
  override readonly name = "LabError";
}
