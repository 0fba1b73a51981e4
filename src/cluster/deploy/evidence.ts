/** The outside inputs that a state machine can read without knowing it. */
export type Environment = Readonly<Record<"timeZone" | "locale" | "node", string>>;

/** The records of consecutive entries; see replay/records.ts. An entry that has not reached the state machine has zeros. */
export interface Records {
  /** The index of the first entry. */
  readonly first: number;
  readonly words: Int32Array;
}

/**
 * What a peer has computed from each command. It is not data: it is never flushed, holds no value of the user's, and
 * proves nothing where it is missing or damaged. Its words are in shared memory, since all peers get them.
 */
export interface Evidence extends Records {
  readonly environment: Environment;
}
