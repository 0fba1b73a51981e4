import type { Call } from "./call.ts";

/** A request with its response, by HTTP/1.1 or HTTP/2. Once it is closed, the methods that send have no effect. */
export interface Exchange {
  readonly method: string;
  /** The path and the query. */
  readonly url: string;
  /** By HTTP/2, `host` is set from `:authority`. */
  readonly headers: Call["headers"];
  /** Whether the response was sent to the end, or the client is gone. */
  readonly isClosed: boolean;
  /** Backpressure: whether the sender is to wait for {@link drained} before it writes more. */
  readonly isCongested: boolean;
  /** Resolves when the exchange is not congested, or is closed. */
  drained(): Promise<void>;
  /** Reads the whole body. @throws EtcdError when it is too long, has timed out, or the client has left. */
  read(): Promise<string>;
  /** The body as it arrives, without a limit or a timeout. The client is held back while nobody pulls. @throws EtcdError when it leaves. */
  chunks(): AsyncIterable<Buffer>;
  /** Calls `write` for a long message when there is memory for its pages; not at all if the exchange closes before. One at a time. */
  withPages(length: number, write: () => Promise<void>): Promise<void>;
  /** Begins the response. Has no effect when it has begun. */
  respond(status: number, headers: Readonly<Record<string, string>>): void;
  write(text: string): void;
  end(text?: string): void;
  /** Resets the stream, or destroys the connection, so that the client cannot take a partial response for a whole one. */
  abort(): void;
  /** Calls a function when the exchange is closed; at once if it is already. */
  whenClosed(listener: () => void): void;
}
