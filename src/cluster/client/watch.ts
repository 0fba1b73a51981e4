import type { RaftError } from "../../base/errors/errors.ts";
import { isEqual } from "../../base/is-equal.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { interruptible } from "../../base/time/interruptible.ts";
import type { Outcome } from "../../base/time/outcome.ts";
import { decode, pack } from "../../machine/codec/codec.ts";
import { type ByteRange, wholeOf } from "../../raft/entry.ts";
import type { Call } from "./call.ts";
import { withCallersStack } from "./call-errors.ts";
import type { Generation, Watched, WatchRounds } from "./watch-rounds.ts";

/** An answer, which may itself be undefined. */
export interface Found {
  readonly answer: unknown;
}

/** The distinct answers to one query. It is repeated only while a reader waits, so an unread watch costs nothing. */
export class Watch implements Watched {
  readonly generation: Generation;
  readonly query: ByteRange;
  epoch: number | undefined;
  call: Call | undefined;
  wasAnswered = false;
  /** Called with each answer, also with one that equals the last. See the reply `answers`. */
  onAhead: ((aheadMs: number) => void) | undefined;
  readonly #rounds: WatchRounds;
  readonly #signal: AbortSignal | undefined;
  /** A copy of the latest answer, since the reader may change the original. */
  #last: Found | undefined;
  #reader: Outcome<Found | undefined> | undefined;
  #isReturned = false;

  /** @param query encoded. It is copied, since it shares a large buffer with other values. */
  constructor(rounds: WatchRounds, query: Uint8Array, signal: AbortSignal | undefined) {
    this.query = wholeOf(new Uint8Array(query));
    this.generation = rounds.generation;
    this.#rounds = rounds;
    this.#signal = signal;
  }

  get isOver(): boolean {
    return this.#isReturned || this.#signal?.aborted === true;
  }

  /** See `BaseEngine.watch`. */
  answers(): AsyncGenerator<unknown, void, undefined> {
    return interruptible(this.#answers(), () => {
      this.#isReturned = true;
      this.interrupt();
    });
  }

  /** Waits for an answer that differs from the last one. Resolves with undefined if it is interrupted or over. */
  next(): Promise<Found | undefined> {
    return new Promise<Found | undefined>((resolve, reject) => {
      if (this.isOver) return resolve(undefined);
      whenAborted(this.#signal, this.interrupt);
      this.#reader = { resolve, reject };
      this.#rounds.add(this);
    }).catch(withCallersStack);
  }

  /** Makes {@link next} ask at once, and accept any answer. */
  reset(): void {
    this.epoch = this.#last = undefined;
  }

  /** Ends the wait of {@link next}. It is a property because it also serves as a listener. */
  readonly interrupt = (): void => this.#takeReader()?.resolve(undefined);

  onAnswer(answer: unknown, aheadMs: number): void {
    this.wasAnswered = true;
    if (this.#last === undefined || !isEqual(this.#last.answer, answer)) {
      this.#last = { answer: typeof answer === "object" ? decode(pack(answer)) : answer };
      this.#takeReader()?.resolve({ answer });
    }
    this.onAhead?.(aheadMs);
  }

  onError(error: RaftError): void {
    this.#last = undefined;
    this.#takeReader()?.reject(error);
  }

  async *#answers(): AsyncGenerator<unknown, void, undefined> {
    for (let found = await this.next(); found !== undefined && !this.isOver; found = await this.next()) {
      yield found.answer;
    }
  }

  #takeReader(): Outcome<Found | undefined> | undefined {
    const reader = this.#reader;
    this.#reader = undefined;
    forgetAbort(this.#signal, this.interrupt);
    this.#rounds.remove(this);
    return reader;
  }
}
