import { type Difference, inLogOrder, type Suspect } from "./cause.ts";
import { describeInput, explainMismatch, mismatchOf, type Outcome } from "./outcome.ts";
import type { AskedQuery, LoggedCommand, Replay } from "./replay.ts";
import { Violation } from "./violation.ts";

// New replays are rationed, in units of one applied command, so that their total cost grows only linearly.
const INITIAL_BUDGET = 1_000;
const BUDGET_PER_QUERY = 8;
const COST_OF_A_MACHINE = 16;

type FindCause = (suspect: Suspect, difference: Difference<Outcome>) => string;

interface Answer extends AskedQuery {
  readonly outcome: Outcome;
  readonly by: Suspect;
}

/**
 * Compares the answers to queries with those of a replay that stands at the same entry. The replay is replaced as often
 * as the budget allows, because one that has answered queries may have the same stale cache as the replica. An answer
 * of a replica that is behind the replay waits for the next one.
 */
export class QueryAnswers {
  /** All queries that replicas have answered. */
  readonly asked: AskedQuery[] = [];
  readonly #log: readonly LoggedCommand[];
  readonly #newReplay: () => Replay;
  readonly #findCause: FindCause;
  #replay: Replay | undefined;
  #waiting: Answer[] = [];
  #budget = INITIAL_BUDGET;

  constructor(log: readonly LoggedCommand[], newReplay: () => Replay, findCause: FindCause) {
    this.#log = log;
    this.#newReplay = newReplay;
    this.#findCause = findCause;
  }

  /** @throws Violation if this answer, or one that has waited, is wrong. */
  check(answer: Answer): void {
    const cost = this.#log.length + COST_OF_A_MACHINE;
    this.#budget += BUDGET_PER_QUERY;
    if (this.#budget >= cost) {
      this.#budget -= cost;
      this.#waiting.push(answer);
      this.checkWaiting();
    } else if (this.#replay !== undefined && this.#replay.lastIndex <= answer.index)
      this.#compare(answer, this.#replay);
    else this.#waiting.push(answer);
  }

  /** Checks the answers that wait, with a new replay. @throws Violation */
  checkWaiting(): void {
    if (this.#waiting.length === 0) return;
    this.#replay = this.#newReplay();
    for (const answer of inLogOrder(this.#waiting.splice(0))) this.#compare(answer, this.#replay);
  }

  #compare(answer: Answer, replay: Replay): void {
    const { outcome } = replay.advanceTo(answer.index).answer(answer);
    if (mismatchOf(answer.outcome, outcome) === undefined) return;
    // Either of the two may be wrong. A replay that has answered nothing yet decides.
    const expected = this.#newReplay().advanceTo(answer.index).answer(answer).outcome;
    this.#expect(answer, expected);
    const by = { who: "a second replay", began: 0, isDurable: false, asked: replay.asked };
    this.#expect({ ...answer, outcome, by }, expected);
  }

  #expect(answer: Answer, expected: Outcome): void {
    const { index, query, outcome, by } = answer;
    const mismatch = mismatchOf(outcome, expected);
    if (mismatch === undefined) return;
    const cause = this.#findCause(by, {
      index,
      observe: (replay) => replay.answer(answer).outcome,
      differ: (one, other) => mismatchOf(one, other) !== undefined,
    });
    const headline = `the query ${describeInput(query)} has different answers after entry ${index}`;
    throw new Violation("equal answers", explainMismatch(headline, [by.who, "the full replay"], mismatch, cause));
  }
}
