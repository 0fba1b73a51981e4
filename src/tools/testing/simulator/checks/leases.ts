import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/**
 * Checks that a leader with a lease knows every entry that any peer has committed. Otherwise it could answer a query
 * with an older state than a client has seen before (dissertation 6.4.1). The check does not wait for such a query.
 */
export class Leases {
  /** Commits, with the times from which others may know of them: the ends of the iterations that committed them. */
  readonly #coming: { readonly at: number; readonly index: number }[] = [];
  #committed = 0;
  #known = 0;

  /** Records the last entry that any process has committed. @param at when the iteration that committed it ends. */
  committed(lastIndex: number, at: number): void {
    if (lastIndex <= this.#committed) return;
    this.#committed = lastIndex;
    this.#coming.push({ at, index: lastIndex });
  }

  /** @param index the lowest entry that the process's lease reads must reflect; undefined if it has no lease. */
  check(subject: Subject, index: number | undefined, now: number): void {
    if (index === undefined) return;
    for (let at = 0; at < this.#coming.length;) {
      const coming = this.#coming[at];
      if (coming === undefined || coming.at > now) at++;
      else {
        this.#known = Math.max(this.#known, coming.index);
        this.#coming.splice(at, 1);
      }
    }
    expectThat(index >= this.#known, "lease", () => {
      const { currentTerm } = subject.raft;
      return `${nameOf(subject)} has a lease in term ${currentTerm} for reads of entry ${index}; the commit index is ${this.#known}`;
    });
  }
}
