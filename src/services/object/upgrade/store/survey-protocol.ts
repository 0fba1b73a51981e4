// The query for the versions and fields of all objects of a class; see survey.ts.

/** The objects of a class that have the same versions. */
export interface Population {
  readonly version: number;
  /** The lowest version whose code may use them. */
  readonly compatibleSince: number;
  /** The fields that constructors have given all of them, and those that only some may have. */
  readonly fields: readonly string[];
  readonly conditional: readonly string[];
}

/** Answered with a {@link SurveyStep}. A method gets the whole survey instead; see `StoreClient`. */
export interface SurveyQuery {
  readonly ask: "survey";
  readonly class: string;
  readonly after?: string | undefined;
}

export interface SurveyStep {
  readonly populations: readonly Population[];
  /** The `after` of the next step; undefined after the last one. */
  readonly next: string | undefined;
}
