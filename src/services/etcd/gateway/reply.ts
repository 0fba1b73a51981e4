import { nextIteration } from "../../../timers.ts";
import type { MessageName } from "../proto/messages.ts";
import type { Outgoing } from "../transport/call.ts";
import type { Exchange } from "../transport/exchange.ts";
import type { Pause } from "../transport/pause.ts";
import { toJson } from "./json-out.ts";
import { longJson, WINDOW_BYTES } from "./long-json.ts";
import { type HttpResponse, JSON_TYPE } from "./responses.ts";

/** A message up to this size, in bytes, does not wait for a dedicated step. */
const SMALL_BYTES = 4 << 10;
/** Pieces are coalesced into writes of this many characters. */
const WRITE_CHARACTERS = 60 << 10;
/** A step ends after this many characters. */
const STEP_CHARACTERS = 512 << 10;

/** How a message is written. */
export interface MessageOptions {
  /** Text to write around the JSON. Default: none. */
  readonly before?: string;
  readonly after?: string;
  /** Whether a message that is in memory becomes one chunk. Some clients parse a stream chunk by chunk. Default: false. */
  readonly isOneChunk?: boolean;
  /** Called when a large message has to wait before any of it is written. It may throw to drop the message. */
  readonly onCongested?: () => void;
}

let lastIteration: Promise<unknown> = Promise.resolve();

/**
 * Resumes its callers in order, one per event loop iteration. Many replies therefore block the app no longer than one
 * does, and each sees the congestion caused by its predecessors.
 */
function ownIteration(): Promise<unknown> {
  lastIteration = lastIteration.then(() => nextIteration());
  return lastIteration;
}

function piecesOf(type: MessageName, message: Outgoing): Iterable<string> | AsyncIterable<string> {
  if (!(message instanceof Uint8Array)) return longJson(type, message);
  if (message.length <= WINDOW_BYTES) return [toJson(type, message)];
  return longJson(type, { length: message.length, parts: [message] });
}

/**
 * Writes an exchange's response in bounded steps, respecting backpressure and waiting while the member is paused. The
 * status is sent with the first text, so an earlier error can still set its own. Once the reply is over, its methods
 * have no effect.
 */
export class Reply {
  readonly exchange: Exchange;
  readonly #pause: Pause;
  readonly #headers: HttpResponse["headers"];
  readonly #closed: Promise<void>;
  #hasBegun = false;
  #isWithinMessage = false;
  #isEnding = false;
  /** The characters written in the current step. */
  #written = 0;

  /** @param headers are added to those of the response. */
  constructor(exchange: Exchange, pause: Pause, headers: HttpResponse["headers"]) {
    this.exchange = exchange;
    this.#pause = pause;
    this.#headers = headers;
    this.#closed = new Promise((resolve) => exchange.whenClosed(resolve));
  }

  /** Whether the reply has ended, or the client has disconnected. */
  get isOver(): boolean {
    return this.#isEnding || this.exchange.isClosed;
  }

  /** Resolves when the client is not congested and the member is not paused, or when the client has disconnected. */
  async ready(): Promise<void> {
    await this.exchange.drained();
    if (this.#pause.isOn) await this.#resumed();
  }

  /**
   * Writes a message as JSON. Await it before the next one.
   * @throws what the parts of a long message throw, and what `onCongested` throws.
   */
  async message(type: MessageName, message: Outgoing, options: MessageOptions = {}): Promise<void> {
    const { before = "", after = "", isOneChunk = false, onCongested } = options;
    if (message.length <= SMALL_BYTES && this.#written < STEP_CHARACTERS) await this.ready();
    else await this.#nextStep(onCongested);
    if (this.isOver) return;
    if (isOneChunk && message instanceof Uint8Array) return this.#writeWhole(before, piecesOf(type, message), after);
    const write = () => this.#writePieces(before, piecesOf(type, message), after);
    await (message instanceof Uint8Array ? write() : this.exchange.withPages(message.length, write));
  }

  async #writeWhole(before: string, pieces: Iterable<string> | AsyncIterable<string>, after: string): Promise<void> {
    let text = before;
    let stepEnd = STEP_CHARACTERS;
    for await (const piece of pieces) {
      text += piece;
      if (text.length < stepEnd) continue;
      stepEnd = text.length + STEP_CHARACTERS;
      await ownIteration();
      if (this.isOver) return;
    }
    await this.#write(text + after, false);
  }

  async #writePieces(before: string, pieces: Iterable<string> | AsyncIterable<string>, after: string): Promise<void> {
    let text = before;
    for await (const piece of pieces) {
      text += piece;
      if (text.length < WRITE_CHARACTERS) continue;
      await this.#write(text, true);
      text = "";
      if (this.#written >= STEP_CHARACTERS || this.exchange.isCongested) await this.#nextStep();
      if (this.isOver) return;
    }
    await this.#write(text + after, false);
  }

  /** Ends the response, or aborts it if a message is half written. */
  async end({ status, headers, text }: HttpResponse = { status: 200, headers: JSON_TYPE, text: "" }): Promise<void> {
    if (this.isOver) return;
    this.#isEnding = true;
    if (this.#pause.isOn) await this.#resumed();
    if (this.exchange.isClosed) return;
    if (this.#isWithinMessage) return this.exchange.abort();
    this.#begin(status, headers);
    this.exchange.end(text);
  }

  /** Resolves in a dedicated loop iteration in which the client is not congested, or when the reply is over. */
  async #nextStep(onCongested?: () => void): Promise<void> {
    this.#written = 0;
    for (await ownIteration(); this.exchange.isCongested && !this.isOver; await ownIteration()) {
      onCongested?.();
      await this.exchange.drained();
    }
  }

  async #write(text: string, isWithinMessage: boolean): Promise<void> {
    if (this.#pause.isOn) await this.#resumed();
    if (this.isOver) return;
    this.#begin(200, JSON_TYPE);
    this.exchange.write(text);
    this.#written += text.length;
    this.#isWithinMessage = isWithinMessage;
  }

  #begin(status: number, headers: HttpResponse["headers"]): void {
    if (!this.#hasBegun) this.exchange.respond(status, { ...headers, ...this.#headers });
    this.#hasBegun = true;
  }

  /** A pause never ends if the peer crashes, but then the connection is closed. */
  #resumed(): Promise<void> {
    return Promise.race([this.#pause.over(), this.#closed]);
  }
}
