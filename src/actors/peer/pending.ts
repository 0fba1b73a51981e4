import Denque from "denque";
import type { ErrorData } from "../../base/errors/error-data.ts";
import type { Answer } from "../../cluster/replica/replies.ts";
import type { Appended } from "../../raft/raft.ts";

/*
 * A leader appends a command at some index, and owes the client a reply. Two obvious rules are both wrong. "Reply when
 * that index is applied" may return the result of another leader's command at the same index. "Refuse when leadership
 * is lost" may refuse a command that takes effect after all:
 *
 * 1. p1 leads term 2, appends a command as entry 7, and replicates it to p2.
 * 2. p1 is deposed, and tells the client that the command has failed.
 * 3. p2 leads term 3, and commits entry 7. The client retries, and the command is applied twice.
 *
 * So a command is identified by its index and its term, and it waits until the applied log decides its fate:
 *
 * - An entry with that index and term is applied. The client gets the result.
 * - Another entry is applied at that index, or any entry of a later term is applied first. All later leaders have that
 *   entry (§5.4.3), and no entry of an earlier term can follow it. The command is refused as not applied.
 * - A snapshot from the leader covers the index. A snapshot has no results, so the outcome is unknown.
 *
 * Invariant: a command is reported as not applied only if no peer can ever apply its entry.
 */

/** Commands of one client that were appended together. */
interface Waiting<Result> {
  readonly client: number;
  /** The id of the first command without a reply. */
  firstId: number;
  /** The index of the first command without a reply. */
  firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  readonly bytes: number;
  /** The results of the commands from the first one on, as they are applied. */
  results: Result[];
}

/** The commands that this peer appended as leader and has not yet replied to. */
export class PendingCommands<Result> {
  /** Sorted by index, without overlap. */
  #queue = new Denque<Waiting<Result>>();
  /** Commands from this peer's earlier terms as leader, whose indexes have been reused. */
  #former: Waiting<Result>[] = [];
  #bytes = 0;
  /** The term of an applied entry. No waiting command is of an earlier term. */
  #appliedTerm = 0;
  readonly #encode: (results: Result[]) => Uint8Array;

  constructor(encode: (results: Result[]) => Uint8Array) {
    this.#encode = encode;
  }

  /** The size of all waiting commands in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#queue.length + this.#former.length === 0;
  }

  /** Adds commands that were just appended. @param bytes their size. */
  add(client: number, firstId: number, { firstIndex, lastIndex, term }: Appended, bytes: number): void {
    this.#bytes += bytes;
    if ((this.#queue.peekBack()?.lastIndex ?? 0) >= firstIndex) {
      const queued = this.#queue.toArray();
      for (const waiting of queued) if (waiting.lastIndex >= firstIndex) this.#former.push(waiting);
      this.#queue = new Denque(queued.filter((waiting) => waiting.lastIndex < firstIndex));
    }
    this.#queue.push({ client, firstId, firstIndex, lastIndex, term, bytes, results: [] });
  }

  /** Records that the entry at `index`, of `term`, was applied. Appends the resulting replies to `answers`. */
  applied(index: number, term: number, result: Result, answers: Answer[]): void {
    if (term > this.#appliedTerm) this.#beginTerm(term, answers);
    const head = this.#queue.peekFront();
    if (head !== undefined && head.firstIndex <= index && this.#settle(head, index, term, result, answers)) {
      this.#queue.shift();
    }
    if (this.#former.length > 0) {
      this.#former = this.#former.filter(
        (waiting) => waiting.firstIndex > index || !this.#settle(waiting, index, term, result, answers),
      );
    }
  }

  /** Like `applied`, for consecutive entries from `index` on. */
  appliedAll(index: number, term: number, results: readonly Result[], answers: Answer[]): void {
    // The usual case on a follower.
    if (this.isEmpty) return;
    for (let nth = 0; nth < results.length; nth++) this.applied(index + nth, term, results[nth] as Result, answers);
  }

  /** Replies with the results so far of a partly applied batch. */
  takeResults(answers: Answer[]): void {
    const head = this.#queue.peekFront();
    if (head !== undefined) this.#replyWithResults(head, answers);
    for (const waiting of this.#former) this.#replyWithResults(waiting, answers);
  }

  /** The state was replaced by the leader's snapshot. The outcome of the waiting commands that it covers is unknown. */
  coveredBySnapshot({ index, term }: { readonly index: number; readonly term: number }, answers: Answer[]): void {
    this.#failAll((waiting) => waiting.firstIndex <= index, covered, answers);
    if (term > this.#appliedTerm) this.#beginTerm(term, answers);
  }

  #beginTerm(term: number, answers: Answer[]): void {
    this.#appliedTerm = term;
    const error = (waiting: Waiting<Result>) => superseded(waiting, term);
    this.#failAll((waiting) => waiting.term < term, error, answers);
  }

  /** Records the result of one command. @returns whether all commands of `waiting` have been answered. */
  #settle(waiting: Waiting<Result>, index: number, term: number, result: Result, answers: Answer[]): boolean {
    if (waiting.term !== term) {
      this.#fail(waiting, (left) => superseded(left, term), answers);
      return true;
    }
    waiting.results.push(result);
    if (index < waiting.lastIndex) return false;
    this.#bytes -= waiting.bytes;
    this.#replyWithResults(waiting, answers);
    return true;
  }

  #failAll(
    which: (waiting: Waiting<Result>) => boolean,
    error: (left: Waiting<Result>) => ErrorData,
    answers: Answer[],
  ): void {
    const queued = this.#queue.toArray();
    for (const waiting of [...this.#former, ...queued].filter(which)) this.#fail(waiting, error, answers);
    this.#former = this.#former.filter((waiting) => !which(waiting));
    this.#queue = new Denque(queued.filter((waiting) => !which(waiting)));
  }

  /** Replies to the applied commands with their results, and to the others with an error. */
  #fail(waiting: Waiting<Result>, error: (left: Waiting<Result>) => ErrorData, answers: Answer[]): void {
    this.#bytes -= waiting.bytes;
    this.#replyWithResults(waiting, answers);
    const { client, firstId, firstIndex, lastIndex } = waiting;
    const count = lastIndex - firstIndex + 1;
    answers.push({ client, reply: { kind: "refused", firstId, count, error: error(waiting) } });
  }

  #replyWithResults(waiting: Waiting<Result>, answers: Answer[]): void {
    const { client, firstId, firstIndex: index, term } = waiting;
    const count = waiting.results.length;
    if (count === 0) return;
    const results = this.#encode(waiting.results);
    waiting.results = [];
    waiting.firstId += count;
    waiting.firstIndex += count;
    answers.push({ client, reply: { kind: "results", firstId, count, index, term, results } });
  }
}

function superseded({ firstIndex, term }: Waiting<unknown>, byTerm: number): ErrorData {
  const message = `entry ${firstIndex} of term ${term} was superseded by an entry of term ${byTerm}`;
  return { code: "ERR_SUPERSEDED", message, outcome: "not-applied" };
}

function covered({ firstIndex }: Waiting<unknown>): ErrorData {
  const message = `entry ${firstIndex} is covered by a snapshot; its command may or may not have been applied`;
  return { code: "ERR_UNKNOWN_OUTCOME", message, outcome: "unknown" };
}
