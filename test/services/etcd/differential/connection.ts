import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";

/** How a call ended: its gRPC status code and text. */
export interface Status {
  readonly code: number;
  readonly text: string;
}

/** A call in progress. */
export interface RawCall {
  send(message: Uint8Array): void;
  cancel(): void;
  /** Never rejects: a call that ends without a status has the code UNAVAILABLE. */
  readonly ended: Promise<Status>;
}

const PREFIX_BYTES = 5;
const UNAVAILABLE = 14;
/** So large that flow control does not slow down a server. */
const WINDOW_BYTES = 1 << 30;

/** A gRPC connection that sends and receives messages as bytes, so that they need not be valid and cost no decoding. */
export class Connection {
  readonly #session: ClientHttp2Session;

  constructor(url: string) {
    const session = connect(url, { settings: { initialWindowSize: WINDOW_BYTES }, maxSessionMemory: 4_096 });
    session.once("connect", () => session.destroyed || session.setLocalWindowSize(WINDOW_BYTES));
    // Each call reports the error.
    session.on("error", () => {});
    this.#session = session;
  }

  /** @param method such as `KV/Range`. @returns the status, and the response in the pieces in which it arrived. */
  async unary(method: string, request: Uint8Array): Promise<Status & { readonly pieces: readonly Buffer[] }> {
    let pieces: readonly Buffer[] = [];
    const { stream, ended } = this.#open(method, (message) => {
      pieces = message;
    });
    stream.end(framed(request));
    return { ...(await ended), pieces };
  }

  /** Starts a streaming call. `onMessage` gets each response in the pieces in which it arrived. */
  stream(method: string, onMessage: (pieces: readonly Buffer[]) => void): RawCall {
    const { stream, ended } = this.#open(method, onMessage);
    return { send: (message) => stream.write(framed(message)), cancel: () => stream.close(8), ended };
  }

  close(): void {
    this.#session.destroy();
  }

  #open(method: string, onMessage: (pieces: Buffer[]) => void): { stream: ClientHttp2Stream; ended: Promise<Status> } {
    const stream = this.#session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("data", messageReader(onMessage));
    const ended = new Promise<Status>((resolve) => {
      let status = { code: UNAVAILABLE, text: "the stream ended without a status" };
      const take = ({ "grpc-status": code, "grpc-message": text = "" }: IncomingHttpHeaders) => {
        if (code !== undefined) status = { code: Number(code), text: decodeURIComponent(String(text)) };
      };
      const end = () => resolve(status);
      stream.on("response", take).on("trailers", take).on("end", end).on("close", end);
      stream.on("error", ({ message }) => resolve({ code: UNAVAILABLE, text: message }));
    });
    return { stream, ended };
  }
}

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Splits the chunks of a stream into messages, without copying them. */
function messageReader(onMessage: (pieces: Buffer[]) => void): (chunk: Buffer) => void {
  let pieces: Buffer[] = [];
  let missing = PREFIX_BYTES;
  let isPrefix = true;
  return (chunk) => {
    for (let at = 0; at < chunk.length || missing === 0;) {
      const piece = chunk.subarray(at, at + missing);
      pieces.push(piece);
      at += piece.length;
      missing -= piece.length;
      if (missing > 0) return;
      if (!isPrefix) onMessage(pieces);
      missing = isPrefix ? Buffer.concat(pieces).readUInt32BE(1) : PREFIX_BYTES;
      isPrefix = !isPrefix;
      pieces = [];
    }
  };
}
