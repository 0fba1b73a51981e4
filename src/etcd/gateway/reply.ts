import { nextTurn } from "../../timers.ts";
import type { MessageName } from "../proto/messages.ts";
import type { Outgoing } from "../transport/call.ts";
import type { Exchange } from "../transport/exchange.ts";
import type { Pause } from "../transport/pause.ts";
import { type Answer, JSON_TYPE } from "./answers.ts";
import { toJson } from "./json-out.ts";
import { longJson, WINDOW_BYTES } from "./long-json.ts";

/** After so many characters a reply yields to the event loop. */
const STEP_CHARACTERS = 64 << 10;

/**
 * Writes the response of an exchange: not while the member is paused, not faster than the client reads, and in bounded steps. The status
 * is sent with the first text, so an error before that gets its own. Once the reply is over, its methods have no effect.
 */
export class Reply {
  readonly exchange: Exchange;
  readonly #pause: Pause;
  readonly #headers: Answer["headers"];
  readonly #closed: Promise<void>;
  #hasBegun = false;
  #isWithinMessage = false;
  #isEnding = false;
  /** The characters written since the reply last yielded. */
  #written = 0;

  /** @param headers are added to those of the response. */
  constructor(exchange: Exchange, pause: Pause, headers: Answer["headers"]) {
    this.exchange = exchange;
    this.#pause = pause;
    this.#headers = headers;
    this.#closed = new Promise((resolve) => exchange.whenClosed(resolve));
  }

  /** Whether the reply was ended, or the client has gone. */
  get isOver(): boolean {
    return this.#isEnding || this.exchange.isClosed;
  }

  /** Resolves when the client is not congested and the member is not paused, or when the client has gone. */
  async ready(): Promise<void> {
    await this.exchange.drained();
    if (this.#pause.isOn) await this.#resumed();
  }

  /**
   * Writes a message as JSON, between two texts. Await it before the next one.
   * @throws what the parts of a long message throw.
   */
  async message(type: MessageName, message: Outgoing, before = "", after = ""): Promise<void> {
    const isBytes = message instanceof Uint8Array;
    let text = before;
    if (isBytes && message.length <= WINDOW_BYTES) text += toJson(type, message);
    else {
      for await (const piece of longJson(type, isBytes ? { length: message.length, parts: [message] } : message)) {
        text += piece;
        if (text.length < STEP_CHARACTERS) continue;
        await this.#write(text, true);
        if (this.isOver) return;
        text = "";
      }
    }
    await this.#write(text + after, false);
  }

  /** Ends the response with an answer, or aborts it if a message is half written. */
  async end({ status, headers, text }: Answer = { status: 200, headers: JSON_TYPE, text: "" }): Promise<void> {
    if (this.isOver) return;
    this.#isEnding = true;
    if (this.#pause.isOn) await this.#resumed();
    if (this.exchange.isClosed) return;
    if (this.#isWithinMessage) return this.exchange.abort();
    this.#begin(status, headers);
    this.exchange.end(this.exchange.method === "HEAD" ? "" : text);
  }

  async #write(text: string, isWithinMessage: boolean): Promise<void> {
    if (this.#written >= STEP_CHARACTERS) {
      this.#written = 0;
      await nextTurn();
    }
    await this.ready();
    if (this.isOver) return;
    this.#begin(200, JSON_TYPE);
    this.exchange.write(text);
    this.#written += text.length;
    this.#isWithinMessage = isWithinMessage;
  }

  #begin(status: number, headers: Answer["headers"]): void {
    if (!this.#hasBegun) this.exchange.respond(status, { ...headers, ...this.#headers });
    this.#hasBegun = true;
  }

  /** A pause never ends if the peer crashes, but then the connection is closed. */
  #resumed(): Promise<void> {
    return Promise.race([this.#pause.over(), this.#closed]);
  }
}
