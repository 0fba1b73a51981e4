import { equalBytes } from "../../base/bytes/bytes.ts";
import type { AppliedEntry, TracedOutcome } from "../../cluster/monitoring/trace.ts";
import type { Applied } from "../../machine/apply.ts";
import { decode } from "../../machine/codec.ts";
import type { PeerId } from "../../raft/message.ts";
import { compareOutcomes, describeOutcome, type Mismatch } from "./difference.ts";
import { inspectShort } from "./inspect-short.ts";
import { LabError } from "./lab-error.ts";

/** How many bytes of results are kept for the peers that apply a command later. The oldest are dropped first. */
const MAX_KEPT_BYTES = 64 << 20;

const ADVICE = "Run the test on simulateCluster, which replays the log to find the cause.";

/** A command's outcome on one peer. */
interface Report {
  readonly peer: PeerId;
  readonly outcome: TracedOutcome;
}

/** Checks that each command has the same outcome on every peer, and in every incarnation of a peer. */
export class AppliedResults {
  /** The first report for each index, in the order of arrival. */
  readonly #first = new Map<number, Report>();
  /** Yields the oldest report that is kept. An iterator of a Map also visits what is added later. */
  readonly #oldest = this.#first.entries();
  #keptBytes = 0;

  /** @throws LabError if the outcome differs from the first one that was reported for this entry. */
  take({ index, command }: AppliedEntry, report: Report): void {
    const first = this.#first.get(index);
    if (first === undefined) {
      this.#keep(index, report);
      return;
    }
    const mismatch = compare(first.outcome, report.outcome);
    if (mismatch === undefined) return;
    const again = first.peer === report.peer ? " after its restart" : "";
    const lines = [
      `The command ${inspectShort(command)} at index ${index} ${mismatch.one} on ${first.peer}, but ` +
        `${mismatch.other} on ${report.peer}${again}.`,
      mismatch.detail,
      possibleCauses(first, report),
    ];
    throw new LabError(lines.filter((line) => line !== "").join("\n"));
  }

  #keep(index: number, report: Report): void {
    this.#first.set(index, report);
    this.#keptBytes += sizeOf(report.outcome);
    while (this.#keptBytes > MAX_KEPT_BYTES) {
      const [oldest, { outcome }] = this.#oldest.next().value as [number, Report];
      this.#first.delete(oldest);
      this.#keptBytes -= sizeOf(outcome);
    }
  }
}

function sizeOf(outcome: TracedOutcome): number {
  return outcome.kind === "returned" ? outcome.bytes.length : 0;
}

function compare(one: TracedOutcome, other: TracedOutcome): Omit<Mismatch, "path"> | undefined {
  // Equal bytes are the usual case, and need no decoding.
  if (one.kind === "returned" && other.kind === "returned" && equalBytes(one.bytes, other.bytes)) {
    return undefined;
  }
  const [first, second] = [contentOf(one), contentOf(other)];
  if (typeof first !== "string" && typeof second !== "string") return compareOutcomes(first, second);
  const inWords = (content: Applied | string) => (typeof content === "string" ? content : describeOutcome(content));
  return first === second ? undefined : { one: inWords(first), other: inWords(second), detail: "" };
}

/** The outcome itself, or a description if the peer could not send it. */
function contentOf(outcome: TracedOutcome): Applied | string {
  switch (outcome.kind) {
    case "returned":
      return { result: decode(outcome.bytes), threw: undefined };
    case "threw":
      return { result: undefined, threw: outcome };
    case "large":
      return `returned a value of more than 1 MiB with the hash ${(outcome.hash >>> 0).toString(16)}`;
    case "unencodable":
      return "returned a value that cannot be encoded";
  }
}

/** Unlike the simulator, threads have no replays that could show the cause, so this names the suspects. */
function possibleCauses(one: Report, other: Report): string {
  const [earlier, later] = one.outcome.restoredAt <= other.outcome.restoredAt ? [one, other] : [other, one];
  const { restoredAt } = later.outcome;
  if (restoredAt === earlier.outcome.restoredAt) {
    return (
      `Both applied the same commands, from index ${restoredAt + 1} on. Possible causes are nondeterminism in apply, ` +
      `and a query or a snapshot() that changes the state. ${ADVICE}`
    );
  }
  return (
    `One possible cause is the snapshot: ${later.peer} was restored from its state at index ${restoredAt}, whereas ` +
    `${earlier.peer} had applied that entry itself. Check that snapshot() and restore() keep every field and the ` +
    "order of collections, or that a durable state machine rebuilds its fields in opened(). " +
    `Others are nondeterminism in apply, and a query that changes the state. ${ADVICE}`
  );
}
