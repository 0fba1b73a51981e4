import { clearTimeout, setTimeout } from "../../../timers.ts";
import { type EtcdError, refusal } from "../errors.ts";
import type { Limits } from "../limits.ts";
import { EMPTY } from "../proto/protobuf-fields.ts";
import { requestTimedOut } from "../transport/grpc-timeout.ts";

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACES = [0x20, 0x09, 0x0a, 0x0d];
const BYTE_ORDER_MARK = [0xef, 0xbb, 0xbf];
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;

/** The memory for incomplete requests, which all streams of a port share. */
export interface RequestBudget {
  /** The longest request. */
  readonly maxBytes: number;
  /** How long a partial request may wait for its next bytes. Between requests, a body may be idle indefinitely. */
  readonly timeoutMs: number;
  /** How many more bytes may be held. */
  freeBytes: number;
}

/**
 * A request may be twice as long in JSON as in protobuf. The shared budget is 32 MiB or four such requests, whichever
 * is more.
 */
export function budgetOf({ maxRequestBytes, requestTimeoutMs }: Limits): RequestBudget {
  const maxBytes = 2 * maxRequestBytes;
  return { maxBytes, timeoutMs: requestTimeoutMs, freeBytes: Math.max(32 << 20, 4 * maxBytes) };
}

/** Splits a body into JSON objects as it arrives. It only matches braces: the parser checks the rest. */
export class RequestSplitter {
  readonly #budget: RequestBudget;
  readonly #onStall: (error: EtcdError) => void;
  /** Its first `#length` bytes are the start of the current request. Its full size is charged to the budget. */
  #held = EMPTY;
  #length = 0;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param onStall is called when the rest of a request does not arrive. */
  constructor(budget: RequestBudget, onStall: (error: EtcdError) => void) {
    this.#budget = budget;
    this.#onStall = onStall;
  }

  /**
   * Yields the requests that end in this chunk. Text that does not start an object is yielded too, for the parser to
   * reject.
   * @throws EtcdError if a request is too long, or the budget is exhausted.
   */
  *split(chunk: Buffer): Generator<string> {
    clearTimeout(this.#timer);
    let start = 0;
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] as number;
      if (this.#depth > 0 || byte === OPENING_BRACE) {
        if (!this.#endsObject(byte)) continue;
        yield this.#take(chunk.subarray(start, at + 1));
      } else if (!SPACES.includes(byte) && !BYTE_ORDER_MARK.includes(byte)) {
        yield chunk.toString("utf8", at);
        return;
      }
      start = at + 1;
    }
    if (this.#depth === 0) return;
    this.#hold(chunk.subarray(start));
    const stall = () => this.#onStall(requestTimedOut());
    this.#timer = setTimeout(stall, this.#budget.timeoutMs).unref();
  }

  /** Frees what is held. @returns the text of the incomplete request; "" if there is none. */
  release(): string {
    const text = this.#held.toString("utf8", 0, this.#length);
    clearTimeout(this.#timer);
    this.#budget.freeBytes += this.#held.length;
    this.#held = EMPTY;
    this.#length = 0;
    return text;
  }

  #endsObject(byte: number): boolean {
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === QUOTE) this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
    else if (byte === OPENING_BRACE) this.#depth++;
    else if (byte === CLOSING_BRACE) this.#depth--;
    return this.#depth === 0;
  }

  #take(last: Buffer): string {
    if (this.#length === 0 && last.length <= this.#budget.maxBytes) return last.toString();
    this.#hold(last);
    return this.release();
  }

  #hold(bytes: Buffer): void {
    const length = this.#length + bytes.length;
    if (length > this.#budget.maxBytes) throw refusal("requestTooLarge");
    if (length > this.#held.length) {
      const size = Math.min(2 * length, this.#budget.maxBytes);
      if (size - this.#held.length > this.#budget.freeBytes) throw refusal("tooManyRequests");
      this.#budget.freeBytes -= size - this.#held.length;
      this.#held = Buffer.concat([this.#held], size);
    }
    this.#held.set(bytes, this.#length);
    this.#length = length;
  }
}
