import type { RpcCall } from "./call.ts";

/** A request and its response, over HTTP/1.1 or HTTP/2. Once it is closed, the methods that send have no effect. */
export interface Exchange {
  readonly method: string;
  /** The path and the query. */
  readonly url: string;
  /** Over HTTP/2, `host` is set from `:authority`. */
  readonly headers: RpcCall["headers"];
  /** Whether the response was fully sent, or the client has disconnected. */
  readonly isClosed: boolean;
  /** Backpressure: whether the sender should wait for {@link drained} before writing more. */
  readonly isCongested: boolean;
  /** Resolves when the exchange is not congested, or is closed. */
  drained(): Promise<void>;
  /** Reads the whole body. @throws EtcdError if it is too long or times out, or the client disconnects. */
  read(): Promise<string>;
  /**
   * Streams the body with backpressure, without a size limit or a timeout. @throws EtcdError if the client disconnects.
   */
  chunks(): AsyncIterable<Buffer>;
  /**
   * Calls `write` for a long message once there is memory for its pages, unless the exchange closes first. One at a
   * time.
   */
  withPages(length: number, write: () => Promise<void>): Promise<void>;
  /** Starts the response. Has no effect if it has already started. */
  respond(status: number, headers: Readonly<Record<string, string>>): void;
  write(text: string): void;
  end(text?: string): void;
  /**
   * Resets the stream, or destroys the connection, so that the client cannot mistake a partial response for a complete
   * one.
   */
  abort(): void;
  /** Calls `listener` when the exchange closes; immediately if it is already closed. */
  whenClosed(listener: () => void): void;
}
