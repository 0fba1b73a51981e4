import { createHash, type Hash } from "node:crypto";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { headlineOf, isInstance } from "../../base/errors/thrown.ts";
import type { FrozenState } from "../../cluster/replica/durable-state.ts";
import type { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { type ByteRange, EntryKind, packEntries } from "../../raft/entry.ts";
import type { DigestReport } from "../shared/digests.ts";

/** The time budget for hashing per loop iteration, in milliseconds. Commits are delayed by no more than that. */
const BUDGET_MS = 1;
/** After a step, hashing pauses for this multiple of the step's duration. */
const PAUSE_FACTOR = 4;
/** How much of a long piece is hashed between two reads of the clock. */
const SLICE_BYTES = 128 << 10;
/** How often a peer reports that it is still hashing. */
const REPORT_EVERY_MS = 1_000;

export interface StateHasherOptions {
  readonly freeze: () => FrozenState;
  readonly calls: Pick<MachineCalls, "enter" | "leave">;
  readonly now: () => number;
}

interface Request {
  readonly token: string;
  readonly report: (report: DigestReport) => void;
}

interface Work {
  readonly index: number;
  readonly state: FrozenState;
  readonly slices: Generator<Uint8Array>;
  readonly hash: Hash;
  reportedAt: number;
}

/** The entry at which the replicas are compared: a no-op with the token as its data. Any other reader ignores it. */
export function packMark(token: string): Uint8Array {
  return packEntries(EntryKind.noop, [Buffer.from(token)]);
}

/**
 * Hashes the replica's state as of a marked entry, a little in each iteration of the peer's loop. A mark that is not
 * expected has no effect, so replaying the log hashes nothing.
 */
export class StateHasher {
  readonly #options: StateHasherOptions;
  #request: Request | undefined;
  #work: Work | undefined;
  #wakeAt = Number.POSITIVE_INFINITY;

  constructor(options: StateHasherOptions) {
    this.#options = options;
  }

  /** When `continue` must be called. */
  get wakeAt(): number {
    return this.#wakeAt;
  }

  /** Waits for the first mark with this token. Replaces any earlier request. */
  expect(token: string, report: Request["report"]): void {
    this.cancel();
    this.#request = { token, report };
    report({ step: "ready" });
  }

  /** Drops the request, and releases the frozen state. */
  cancel(): void {
    const work = this.#work;
    this.#request = undefined;
    this.#work = undefined;
    this.#wakeAt = Number.POSITIVE_INFINITY;
    work?.slices.return(undefined);
    work?.state.release();
  }

  /** Ends the request without a digest. */
  abandon(reason: string): void {
    this.#end({ step: "skipped", reason });
  }

  /** Call this for each no-op, when all entries before it are applied. */
  onNoop({ bytes, start, end }: ByteRange, index: number): void {
    const request = this.#request;
    if (request === undefined || this.#work !== undefined) return;
    if (!equalBytes(Buffer.from(request.token), bytes.subarray(start, end))) return;
    this.#attempt(index, () => {
      const state = this.#options.freeze();
      const now = this.#options.now();
      this.#work = { index, state, slices: slicesOf(state.pieces), hash: createHash("sha256"), reportedAt: now };
      this.#wakeAt = now;
      request.report({ step: "hashing" });
    });
  }

  /** Hashes briefly, unless it is too early. */
  continue(): void {
    const work = this.#work;
    if (work === undefined) return;
    const { now } = this.#options;
    const began = now();
    if (began < this.#wakeAt) return;
    this.#attempt(work.index, () => {
      do {
        const next = work.slices.next();
        if (next.done) return this.#end({ step: "done", index: work.index, digest: work.hash.digest("hex") });
        work.hash.update(next.value);
      } while (now() < began + BUDGET_MS);
      const ended = now();
      this.#wakeAt = work.state.isStreamed ? ended : ended + PAUSE_FACTOR * (ended - began);
      if (ended < work.reportedAt + REPORT_EVERY_MS) return;
      work.reportedAt = ended;
      this.#request?.report({ step: "hashing" });
    });
  }

  #end(report: DigestReport): void {
    this.#request?.report(report);
    this.cancel();
  }

  /** If the state machine throws, the peer continues without a digest. If the store does, the peer ends. */
  #attempt(index: number, step: () => void): void {
    const { calls } = this.#options;
    calls.enter("snapshot", index);
    try {
      step();
    } catch (error) {
      if (isInstance(error, RaftError) && error.code.startsWith("ERR_STORAGE_")) throw error;
      this.abandon(`its state machine cannot produce a snapshot: ${headlineOf(error)}`);
    } finally {
      calls.leave();
    }
  }
}

function* slicesOf(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  for (const piece of pieces) {
    for (let at = 0; at < piece.byteLength; at += SLICE_BYTES) yield piece.subarray(at, at + SLICE_BYTES);
  }
}
