import Denque from "denque";

/** An async iterator over values that are pushed into it. It keeps the values that were not read yet. */
export class AsyncQueue<Value> implements AsyncIterableIterator<Value> {
  readonly #values = new Denque<Value>();
  readonly #waiting: ((result: IteratorResult<Value, undefined>) => void)[] = [];
  readonly #onEnd: () => void;
  readonly #limit: number;
  #dropped = 0;
  #ended = false;

  /**
   * @param onEnd called once, when the queue ends.
   * @param limit the most unread values to keep. Beyond it the oldest are dropped.
   */
  constructor(onEnd: () => void, limit = Number.POSITIVE_INFINITY) {
    this.#onEnd = onEnd;
    this.#limit = limit;
  }

  /** The number of values that were dropped because they were not read in time. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Adds a value. @returns the number of values that were dropped to make room. */
  push(value: Value): number {
    if (this.#ended) return 0;
    const waiting = this.#waiting.shift();
    if (waiting !== undefined) {
      waiting({ done: false, value });
      return 0;
    }
    this.#values.push(value);
    if (this.#values.length <= this.#limit) return 0;
    this.#values.shift();
    this.#dropped++;
    return 1;
  }

  /** Ends the queue. Values that were pushed before can still be read. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const waiting of this.#waiting.splice(0)) waiting({ done: true, value: undefined });
    this.#onEnd();
  }

  async next(): Promise<IteratorResult<Value, undefined>> {
    if (this.#values.length > 0) return { done: false, value: this.#values.shift() as Value };
    if (this.#ended) return { done: true, value: undefined };
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  async return(): Promise<IteratorResult<Value, undefined>> {
    this.#values.clear();
    this.end();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
