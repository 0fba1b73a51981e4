// The query for the objects that are behind their class; see behind.ts.

/** The version of a class, and the fields that its constructor may give an object. */
export interface Wanted {
  readonly version: number;
  readonly names: readonly string[];
}

/** Which objects to test. */
export interface BehindRequest {
  readonly wanted: Wanted;
  /** Those that were written after this version of the store. */
  readonly since?: string | undefined;
  /** These too. */
  readonly among?: readonly string[];
}

/** Answered with {@link Behind}. */
export interface BehindQuery extends BehindRequest {
  readonly ask: "behind";
  readonly class: string;
}

export interface Behind {
  /** The version of the store. */
  readonly version: string;
  /** The names of the tested objects that may be behind. */
  readonly objects: readonly string[];
  /** How many objects of the class were written after `since`; undefined if the replica does not know. */
  readonly written?: number | undefined;
  /** The `LayoutsText` of the class, unless it never had objects. */
  readonly layouts?: string | undefined;
}
