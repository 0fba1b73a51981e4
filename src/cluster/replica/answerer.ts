import type { ErrorData } from "../../base/errors/error-data.ts";
import type { Applied } from "../../machine/apply.ts";
import { encodeResults } from "../../machine/codec/codec.ts";
import { type Queries, queryReader, type WaitingQueries } from "./queries.ts";
import type { Replica } from "./replica.ts";
import type { Replies } from "./replies.ts";

/**
 * The approximate time budget for queries per loop iteration, in milliseconds. Thousands of scans may become ready at
 * once, and a leader that answered them all in one iteration would be silent for seconds.
 */
const ANSWER_MS_PER_ITERATION = 5;
/** The share of that budget for preparatory work, so that queries that need none are not delayed. */
const PREPARE_MS_PER_ITERATION = 2.5;
/** A batch's answers so far are sent after this long, which bounds how much is encoded at once. */
const MAX_MS_PER_REPLY = 1;
/** Shorter answers are copied out of their reply. For longer ones, not copying saves a fifth of the time of etcd's large ranges. */
const MIN_LENT_BYTES = 64 << 10;

export interface AnswererOptions {
  readonly replica: Pick<Replica, "lastApplied" | "answer" | "doStep"> &
    Partial<Pick<Replica, "borrowsBytes" | "isMigrated" | "serve">>;
  readonly queries: Queries;
  readonly replies: Replies;
  readonly now: () => number;
  /** See `aheadMs` of the reply `answers`. */
  readonly aheadMs: () => number;
}

const SKIPPED: Applied = { result: undefined, threw: undefined };

/** Answers the clients' queries from the state machine. */
export class Answerer {
  readonly #options: AnswererOptions;

  constructor(options: AnswererOptions) {
    this.#options = options;
  }

  /** Whether there are answerable queries, or preparatory work to do. All queries wait for a migration. */
  get isBusy(): boolean {
    const { queries, replica } = this.#options;
    if (replica.isMigrated === false) return false;
    return queries.firstReady(replica.lastApplied) !== undefined || queries.work !== undefined;
  }

  /** Cancels these queries of a client. */
  cancel(client: number, ids: readonly number[]): void {
    const { queries, replies } = this.#options;
    const error: ErrorData = { code: "ERR_ABORTED", message: "the query was cancelled", outcome: "not-applied" };
    for (const firstId of queries.cancel(client, new Set(ids))) {
      replies.add(client, { kind: "refused", firstId, count: 1, error });
    }
  }

  /** Answers the queries that are ready. @returns false if time ran out first. */
  answer(budgetMs = ANSWER_MS_PER_ITERATION): boolean {
    if (!this.isBusy) return true;
    const { replica, queries, now } = this.#options;
    const began = now();
    this.#prepare(began + PREPARE_MS_PER_ITERATION);
    for (let waiting = queries.firstReady(replica.lastApplied); waiting !== undefined;) {
      this.#answerSome(waiting);
      if (waiting.answered === waiting.batch.count) queries.done();
      if (now() >= began + budgetMs) return false;
      waiting = queries.firstReady(replica.lastApplied);
    }
    return queries.work === undefined;
  }

  #prepare(until: number): void {
    const { replica, queries, now } = this.#options;
    for (let { work } = queries; work !== undefined; { work } = queries) {
      replica.serve?.(queries.workId);
      if (replica.doStep(work)) queries.workDone();
      if (now() >= until) return;
    }
  }

  /** Answers queries of one batch until time is up, or until one needs preparatory work. */
  #answerSome(waiting: WaitingQueries): void {
    const { replica, queries, replies, now } = this.#options;
    const { cancelled, isPrepared } = waiting;
    const { client, firstId: batchId } = waiting.batch;
    const until = now() + MAX_MS_PER_REPLY;
    const firstId = batchId + waiting.answered;
    const reader = queryReader(waiting.batch, waiting.answered);
    const answers: Applied[] = [];
    while (reader.next()) {
      const id = batchId + waiting.answered++;
      replica.serve?.(id);
      const answer = cancelled.delete(id) ? SKIPPED : replica.answer(reader.data, isPrepared);
      if ("work" in answer) {
        queries.defer(client, id, reader.data, answer.work);
        break;
      }
      answers.push(answer);
      if (now() >= until) break;
    }
    if (answers.length === 0) return;
    const aheadMs = this.#options.aheadMs();
    const reply = {
      kind: "answers",
      firstId,
      answers: encodeResults(answers, "answer"),
      index: replica.lastApplied,
      ...(aheadMs !== 0 && { aheadMs }),
    } as const;
    replies.add(
      client,
      replica.borrowsBytes && reply.answers.length >= MIN_LENT_BYTES ? { ...reply, isLent: true } : reply,
    );
  }
}
