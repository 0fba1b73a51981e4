import { membersOf } from "../../../raft/configurations.ts";
import { type Batch, configurationIn } from "../../../raft/entry.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { Members } from "../../backup/make-cluster.ts";
import type { Identity } from "../../directory/identity.ts";
import { settledVoters } from "../../directory/intents.ts";
import { DamagedFile } from "../files.ts";
import { type LogHeader, type Segment, startIn } from "../format.ts";

// A replacement is two changes of the voters, between which there is one too many or too few. A cluster that is restored to
// that moment would stay so. The log does not tell a replacement from a resize, so the writer notes what `cluster.json` says.

/** Without such a note, two changes that exchange a voter within this time count as a replacement. */
const REPLACEMENT_MS = 60_000;

/** `LogHeader.settled` for these batches. */
export async function settledIn(
  batches: readonly Batch[],
  readIdentity: () => Promise<Identity>,
): Promise<Pick<LogHeader, "settled">> {
  const entries = batches.flatMap((batch) => configurationIn(batch) ?? []);
  if (entries.length === 0) return {};
  const identity = await readIdentity();
  const known = entries.flatMap(({ index, configuration }) => {
    const voters = settledVoters(configuration, identity);
    // `cluster.json` forgets a succession when the successor is retired in turn.
    const mayBeForgotten = membersOf(configuration).some((id) => identity.retired?.includes(id));
    return mayBeForgotten && voters.length === configuration.voters.length ? [] : [[index, voters] as const];
  });
  return { settled: Object.fromEntries(known) };
}

/** Follows the peers of a restored cluster through the segments after its base. */
export class RestoredMembers {
  #members: Members;
  /** Set if the last change may have begun a replacement: the voters before it, and the time by which that would end. */
  #unsettled: { readonly before: readonly PeerId[]; readonly until: number } | undefined;

  constructor({ peers, began }: Members) {
    this.#members = { peers, began };
  }

  get current(): Members {
    return this.#members;
  }

  onTakeover(members: Members): void {
    this.#members = members;
    this.#unsettled = undefined;
  }

  /** @param batches those of the segment that are restored. */
  onEntries({ settled }: LogHeader, batches: readonly Batch[]): void {
    for (const batch of batches) {
      const voters = configurationIn(batch)?.configuration.voters;
      if (voters === undefined) continue;
      const { peers: before, began = before } = this.#members;
      const noted = settled?.[batch.firstIndex];
      const isSettled = noted !== undefined || voters.length === before.length || this.#endsReplacement(voters, batch);
      this.#unsettled = isSettled ? undefined : { before, until: batch.time + REPLACEMENT_MS };
      this.#members = { peers: noted ?? voters, began };
    }
  }

  /** Finds out from the log after the last restored entry whether that lies within a replacement, if no note has said so. */
  async lookAhead(segments: AsyncIterable<Segment | DamagedFile>, lastIndex: number): Promise<void> {
    if (this.#unsettled === undefined) return;
    const { before, until } = this.#unsettled;
    for await (const segment of segments) {
      if (segment instanceof DamagedFile || segment.kind !== "log" || startIn(segment) !== undefined) return;
      for (const batch of segment.batches.filter(({ firstIndex }) => firstIndex > lastIndex)) {
        if (batch.time > until) return;
        const voters = configurationIn(batch)?.configuration.voters;
        if (voters === undefined) continue;
        if (this.#endsReplacement(voters, batch)) this.#members = { ...this.#members, peers: before };
        return;
      }
    }
  }

  #endsReplacement(voters: readonly PeerId[], { time }: Batch): boolean {
    if (this.#unsettled === undefined) return false;
    const { before, until } = this.#unsettled;
    return time <= until && voters.length === before.length && voters.some((id) => !before.includes(id));
  }
}
