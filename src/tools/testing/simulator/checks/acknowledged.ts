import type { Save } from "../../../../raft/effects.ts";
import type { Message, PeerId } from "../../../../raft/message.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/**
 * Checks that a follower keeps the entries that it has acknowledged, as long as the term lasts. The only leader of the
 * term overwrites nothing (§5.3), and may have counted the follower's copies. So late messages, heartbeats and
 * snapshots must not remove them.
 */
export class Acknowledged {
  readonly #acknowledged = new Map<PeerId, { readonly term: number; readonly index: number }>();

  sends(subject: Subject, message: Message): void {
    if (message.type !== "AppendEntriesReply" || !message.success) return;
    const known = this.#acknowledged.get(subject.id);
    const { term, matchIndex: index } = message;
    const isNews = known === undefined || term > known.term || (term === known.term && index > known.index);
    if (isNews) this.#acknowledged.set(subject.id, { term, index });
  }

  /** Called when a save is durable, before it is applied to the disk image. */
  saved(subject: Subject, { hardState, truncateFrom, resetTo }: Save): void {
    const known = this.#acknowledged.get(subject.id);
    const term = hardState?.currentTerm ?? subject.image.currentTerm;
    if (known === undefined || known.term !== term) return;
    const keeps = (truncateFrom ?? Number.POSITIVE_INFINITY) - 1;
    const last = resetTo === undefined ? keeps : Math.min(keeps, resetTo.index);
    expectThat(last >= known.index, "acknowledged stays", () => {
      return `${nameOf(subject)} drops entries after ${last}, but has acknowledged ${known.index} in the same term ${term}`;
    });
  }
}
