import { equalBytes } from "../../base/bytes/bytes.ts";
import type { AppliedEntry, TracedOutcome } from "../../cluster/monitoring/trace.ts";
import type { Applied } from "../../machine/apply.ts";
import { decode } from "../../machine/codec/codec.ts";
import type { PeerId } from "../../raft/message.ts";
import { compareOutcomes, describeOutcome, type Mismatch } from "./difference.ts";
import { inspectShort } from "./inspect-short.ts";
import { LabError } from "./lab-error.ts";
import { KEEP_OR_ACCEPT_OUTCOME } from "./replayed-outcome.ts";

/** How many bytes of results are kept for the peers that apply a command later. The oldest are dropped first. */
const MAX_KEPT_BYTES = 64 << 20;

const ADVICE = "Run the test on simulateCluster, which replays the log to find the cause.";

/** A command's outcome on one peer. */
interface Report {
  readonly peer: PeerId;
  readonly outcome: TracedOutcome;
}

/** A report that later ones are compared with. */
interface Kept extends Report {
  /** How often the code had changed by then. */
  readonly code: number;
}

/**
 * Checks that each command has the same outcome on every peer, and in every incarnation of a peer. Under other code, it
 * must only succeed or throw as it did.
 */
export class AppliedResults {
  /** The first report for each index under the latest code that has applied it, in the order of arrival. */
  readonly #first = new Map<number, Kept>();
  /** Yields the oldest report that is kept. An iterator of a Map also visits what is added later. */
  readonly #oldest = this.#first.entries();
  #keptBytes = 0;
  #code = 0;

  /** The later reports come from other code. */
  changeCode(): void {
    this.#code++;
  }

  /** @throws LabError if the outcome differs from the first one that was reported for this entry. */
  take(entry: AppliedEntry, report: Report): void {
    const { index, command } = entry;
    const first = this.#first.get(index);
    if (first?.code !== this.#code) {
      if (first !== undefined) checkReplayed(entry, first, report);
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
    const replaced = this.#first.get(index);
    this.#first.set(index, { ...report, code: this.#code });
    this.#keptBytes += sizeOf(report.outcome) - (replaced === undefined ? 0 : sizeOf(replaced.outcome));
    while (this.#keptBytes > MAX_KEPT_BYTES) {
      const [oldest, { outcome }] = this.#oldest.next().value as [number, Report];
      this.#first.delete(oldest);
      this.#keptBytes -= sizeOf(outcome);
    }
  }
}

/** @throws LabError if the command has thrown in only one of the two reports. */
function checkReplayed({ index, command }: AppliedEntry, before: Report, { peer, outcome }: Report): void {
  if ((before.outcome.kind === "threw") === (outcome.kind === "threw")) return;
  throw new LabError(
    `The command ${inspectShort(command)} at index ${index} ${inWords(contentOf(before.outcome))} before the deploy, ` +
      `but ${inWords(contentOf(outcome))} when ${peer} replayed it.\n${KEEP_OR_ACCEPT_OUTCOME}`,
  );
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
  return first === second ? undefined : { one: inWords(first), other: inWords(second), detail: "" };
}

function inWords(content: Applied | string): string {
  return typeof content === "string" ? content : describeOutcome(content);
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
