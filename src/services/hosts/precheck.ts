import { invariant } from "../../base/errors.ts";
import type { Replica } from "../../cluster/replica/replica.ts";
import { decodeResults, encodeResults, pack } from "../../machine/codec.ts";

/**
 * The app's own conditions for a start. They are checked on the rehearsed state before the format of a prefix is raised,
 * since after that a refusal would lock out the build that wrote it.
 */
export interface Precheck {
  readonly queries: readonly unknown[];
  /** Runs in the app's thread. The start fails with what it throws. */
  check(answers: readonly unknown[]): void;
}

/** Answers the queries of a precheck, in the replica's thread. */
export function answerPrecheck(replica: Replica, queries: readonly unknown[]): Uint8Array {
  const answers = queries.map((query) => {
    const answer = replica.answer(pack(query), true);
    invariant(!("work" in answer), () => "a prepared query needs a preparation");
    return answer;
  });
  return encodeResults(answers, "answer");
}

/** Judges the result of {@link answerPrecheck}. @throws what the check throws. */
export function runPrecheck({ check }: Precheck, encoded: Uint8Array): void {
  const answers = decodeResults(encoded).map(({ result, threw }) => {
    invariant(threw === undefined, () => `a query of a precheck has thrown: ${threw?.message}`);
    return result;
  });
  check(answers);
}
