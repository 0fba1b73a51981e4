import type { Socket } from "node:net";
import { setImmediate } from "../../timers.ts";
import { HeaderReader, type Headers } from "./hpack.ts";

/*
 * The part of HTTP/2 (RFC 9113) that a server of gRPC needs, on the socket itself. `node:http2` takes ten times as long for a call, and
 * refuses clients that name the host with its scheme, as etcdctl does.
 */

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

const FRAME_HEADER_BYTES = 9;
/** The longest frame that either side may send. The default of HTTP/2. */
const MAX_FRAME_BYTES = 16 << 10;
/** The longest headers of a request, as they are sent. */
const MAX_HEADERS_BYTES = 64 << 10;
/** What a client may send before it is told that more was read: in one stream, and in all together. */
const STREAM_WINDOW = 1 << 20;
const CONNECTION_WINDOW = 16 << 20;
/** The same for what it is sent, until it says otherwise. */
const INITIAL_WINDOW = 65_535;
/** A client that reads nothing of what it asks for is disconnected when so much waits for it. */
const MAX_UNREAD_BYTES = 64 << 20;
const SLAB_BYTES = 64 << 10;
/** The fewest streams that are added to a map before it is replaced by a copy. */
const MIN_STREAMS_PER_MAP = 64;

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const PUSH_PROMISE = 5;
const PING = 6;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const CONTINUATION = 9;

/** Flags of frames. The first means END_STREAM in those with data or headers, and ACK in others. */
const END_STREAM = 0x1;
const ACK = 0x1;
const END_HEADERS = 0x4;
const PADDED = 0x8;
const WITH_PRIORITY = 0x20;

const NO_HEADERS = Buffer.alloc(0);

const NO_ERROR = 0;
const PROTOCOL_ERROR = 1;
const FLOW_CONTROL_ERROR = 3;
const FRAME_SIZE_ERROR = 6;
const REFUSED_STREAM = 7;
const COMPRESSION_ERROR = 9;
const ENHANCE_YOUR_CALM = 11;

const MAX_CONCURRENT_STREAMS = 3;
const INITIAL_WINDOW_SIZE = 4;

/** A mistake of the client after which the connection cannot go on. */
class ConnectionError extends Error {
  readonly code: number;

  constructor(code: number) {
    super(`HTTP/2 error ${code}`);
    this.code = code;
  }
}

/** What is told of a stream. */
export interface StreamListener {
  onData(chunk: Buffer): void;
  /** The client sends no more. */
  onEnd(): void;
  /** Nothing can be sent or received any more. */
  onClose(): void;
}

/** A connection of a client. It reads the socket from the first byte on. */
export class Http2Connection {
  readonly socket: Socket;
  readonly #maxStreams: number;
  readonly #onStream: (stream: Http2Stream) => StreamListener;
  readonly #headers = new HeaderReader();
  #streams = new Map<number, Http2Stream>();
  /** How many streams were added since the map was made. */
  #added = 0;
  /** Those that have something to send and may not. */
  readonly #blocked = new Set<Http2Stream>();
  #hasBegun = false;
  /** The beginning of a frame whose end has not arrived. */
  #rest: Buffer = PREFACE.subarray(0, 0);
  #lastStream = 0;
  /** Headers that go on in the next frame. */
  #begun: { readonly id: number; readonly flags: number; readonly blocks: Buffer[] } | undefined;
  /** The bytes that were read since the client was told so. */
  #read = 0;
  /** How much the client wants to be sent, in all streams together. */
  #window = INITIAL_WINDOW;
  /** The same in each new stream. */
  #streamWindow = INITIAL_WINDOW;
  /** What is sent in this turn is written here one after the other, and goes to the socket at once. */
  #slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
  #from = 0;
  #to = 0;
  #isFlushAwaited = false;
  /** The stream of the last frame, if that has data and is not sent: more data can be added to it. */
  #open: Http2Stream | undefined;
  /** Where the last frame begins. */
  #openAt = 0;
  #waiting: (() => void)[] = [];
  #isClosed = false;

  /** @param onStream is called for each request, and says who is told what comes with it. */
  constructor(socket: Socket, maxStreams: number, onStream: (stream: Http2Stream) => StreamListener) {
    this.socket = socket;
    this.#maxStreams = maxStreams;
    this.#onStream = onStream;
    const settings = this.frame(SETTINGS, 0, 0, 12);
    writeSetting(this.#slab, settings, MAX_CONCURRENT_STREAMS, maxStreams);
    writeSetting(this.#slab, settings + 6, INITIAL_WINDOW_SIZE, STREAM_WINDOW);
    this.#sendNumber(WINDOW_UPDATE, 0, CONNECTION_WINDOW - INITIAL_WINDOW);
    socket.on("data", (chunk: Buffer) => this.#take(chunk));
    socket.on("drain", () => this.#wake());
    socket.on("close", () => {
      this.#isClosed = true;
      for (const stream of this.#streams.values()) stream.closed();
      this.#streams.clear();
      this.#wake();
    });
  }

  /** Resolves when the client has read something, or is gone. */
  progress(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Begins a frame. @returns where in {@link slab} its content is to be written. */
  frame(type: number, flags: number, stream: number, bytes: number): number {
    if (this.#to + FRAME_HEADER_BYTES + bytes > this.#slab.length) {
      this.#flush();
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#from = this.#to = 0;
    }
    const slab = this.#slab;
    const at = this.#to;
    this.#open = undefined;
    slab.writeUIntBE(bytes, at, 3);
    slab[at + 3] = type;
    slab[at + 4] = flags;
    slab.writeUInt32BE(stream, at + 5);
    this.#to = at + FRAME_HEADER_BYTES + bytes;
    if (!this.#isFlushAwaited) {
      this.#isFlushAwaited = true;
      setImmediate(() => {
        this.#isFlushAwaited = false;
        this.#flush();
      });
    }
    return at + FRAME_HEADER_BYTES;
  }

  get slab(): Buffer {
    return this.#slab;
  }

  sendHeaders(stream: number, block: Buffer, isEnd: boolean): void {
    const at = this.frame(HEADERS, END_HEADERS | (isEnd ? END_STREAM : 0), stream, block.length);
    this.#slab.set(block, at);
  }

  /** Sends as much of some data as the client wants and fits into a frame. @returns how many bytes these are. */
  sendData(stream: Http2Stream, data: Uint8Array): number {
    const bytes = Math.min(data.length, this.#window, stream.window, MAX_FRAME_BYTES);
    if (bytes <= 0) {
      this.#blocked.add(stream);
      return 0;
    }
    this.#window -= bytes;
    stream.window -= bytes;
    const sent = bytes === data.length ? data : data.subarray(0, bytes);
    if (this.#open === stream && this.#extend(sent)) return bytes;
    const at = this.frame(DATA, 0, stream.id, bytes);
    this.#slab.set(sent, at);
    this.#open = stream;
    this.#openAt = at - FRAME_HEADER_BYTES;
    return bytes;
  }

  /** Adds data to the last frame, which saves the client a frame. @returns false when there is no room. */
  #extend(data: Uint8Array): boolean {
    const bytes = this.#to - this.#openAt - FRAME_HEADER_BYTES + data.length;
    if (bytes > MAX_FRAME_BYTES || this.#to + data.length > this.#slab.length) return false;
    this.#slab.set(data, this.#to);
    this.#to += data.length;
    this.#slab.writeUIntBE(bytes, this.#openAt, 3);
    return true;
  }

  /** A stream has ended for this side. */
  finish(stream: Http2Stream): void {
    // The client need not send the rest.
    if (!stream.hasEnded) this.#sendNumber(RST_STREAM, stream.id, NO_ERROR);
    this.#close(stream);
  }

  #flush(): void {
    if (this.#to > this.#from && this.socket.writable) this.socket.write(this.#slab.subarray(this.#from, this.#to));
    this.#from = this.#to;
    this.#open = undefined;
    if (this.socket.writableLength > MAX_UNREAD_BYTES) this.socket.destroy();
  }

  #sendNumber(type: number, stream: number, number: number): void {
    const at = this.frame(type, 0, stream, 4);
    this.#slab.writeUInt32BE(number, at);
  }

  #close(stream: Http2Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#blocked.delete(stream);
    stream.closed();
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }

  #take(chunk: Buffer): void {
    try {
      this.#parse(this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]));
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      const at = this.frame(GOAWAY, 0, 0, 8);
      this.#slab.writeUInt32BE(this.#lastStream, at);
      this.#slab.writeUInt32BE(error.code, at + 4);
      this.#flush();
      this.socket.destroySoon();
      this.socket.removeAllListeners("data").resume();
    }
  }

  #parse(bytes: Buffer): void {
    let at = 0;
    if (!this.#hasBegun && bytes.length >= PREFACE.length) {
      if (!bytes.subarray(0, PREFACE.length).equals(PREFACE)) throw new ConnectionError(PROTOCOL_ERROR);
      this.#hasBegun = true;
      at = PREFACE.length;
    }
    while (this.#hasBegun && bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      if (length > MAX_FRAME_BYTES) throw new ConnectionError(FRAME_SIZE_ERROR);
      const start = at + FRAME_HEADER_BYTES;
      if (bytes.length < start + length) break;
      const type = bytes[at + 3] as number;
      if (this.#begun !== undefined && type !== CONTINUATION) throw new ConnectionError(PROTOCOL_ERROR);
      const id = bytes.readUInt32BE(at + 5) & 0x7fffffff;
      at = start + length;
      this.#takeFrame(type, bytes[start - 5] as number, id, bytes.subarray(start, at));
    }
    this.#rest = bytes.subarray(at);
  }

  #takeFrame(type: number, flags: number, id: number, content: Buffer): void {
    switch (type) {
      case DATA:
        this.#takeData(id, flags, content);
        break;
      case HEADERS: {
        const isPadded = (flags & PADDED) !== 0;
        const start = (isPadded ? 1 : 0) + ((flags & WITH_PRIORITY) === 0 ? 0 : 5);
        const end = content.length - (isPadded ? (content[0] ?? 0) : 0);
        if (start > end) throw new ConnectionError(PROTOCOL_ERROR);
        this.#takeHeaders(id, flags, [end - start === content.length ? content : content.subarray(start, end)]);
        break;
      }
      case CONTINUATION: {
        const begun = this.#begun;
        if (begun?.id !== id) throw new ConnectionError(PROTOCOL_ERROR);
        this.#begun = undefined;
        this.#takeHeaders(id, begun.flags | flags, [...begun.blocks, content]);
        break;
      }
      case RST_STREAM: {
        const stream = this.#streams.get(id);
        if (stream !== undefined) this.#close(stream);
        break;
      }
      case SETTINGS:
        if ((flags & ACK) === 0) this.#takeSettings(content);
        break;
      case PING: {
        if (content.length !== 8) throw new ConnectionError(FRAME_SIZE_ERROR);
        if ((flags & ACK) !== 0) break;
        const at = this.frame(PING, ACK, 0, content.length);
        this.#slab.set(content, at);
        break;
      }
      case WINDOW_UPDATE:
        if (content.length !== 4) throw new ConnectionError(FRAME_SIZE_ERROR);
        this.#widen(id, content.readUInt32BE(0) & 0x7fffffff);
        break;
      case PUSH_PROMISE:
        throw new ConnectionError(PROTOCOL_ERROR);
      default:
      // The others need no answer.
    }
  }

  #takeData(id: number, flags: number, content: Buffer): void {
    this.#read += content.length;
    if (this.#read > CONNECTION_WINDOW / 2) {
      this.#sendNumber(WINDOW_UPDATE, 0, this.#read);
      this.#read = 0;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (id > this.#lastStream) throw new ConnectionError(PROTOCOL_ERROR);
      return;
    }
    if (stream.hasEnded) throw new ConnectionError(PROTOCOL_ERROR);
    const isPadded = (flags & PADDED) !== 0;
    const end = content.length - (isPadded ? (content[0] ?? 0) : 0);
    if (isPadded && end < 1) throw new ConnectionError(PROTOCOL_ERROR);
    stream.read += content.length;
    if (end > 0) stream.listener?.onData(isPadded ? content.subarray(1, end) : content);
    if ((flags & END_STREAM) !== 0) stream.ended();
    else if (stream.read > STREAM_WINDOW / 2) {
      this.#sendNumber(WINDOW_UPDATE, id, stream.read);
      stream.read = 0;
    }
  }

  #takeHeaders(id: number, flags: number, blocks: Buffer[]): void {
    if ((flags & END_HEADERS) === 0) {
      const bytes = blocks.reduce((sum, { length }) => sum + length, 0);
      if (bytes > MAX_HEADERS_BYTES || blocks.length > MAX_HEADERS_BYTES / 1_024) {
        throw new ConnectionError(ENHANCE_YOUR_CALM);
      }
      this.#begun = { id, flags, blocks };
      return;
    }
    // Also of a stream that is refused: later headers may refer to these.
    const headers = this.#readHeaders(blocks.length === 1 ? (blocks[0] as Buffer) : Buffer.concat(blocks));
    const known = this.#streams.get(id);
    if (known !== undefined || id <= this.#lastStream) {
      // These are trailers, of which gRPC's clients have none.
      if ((flags & END_STREAM) !== 0) known?.ended();
      return;
    }
    if (id % 2 === 0) throw new ConnectionError(PROTOCOL_ERROR);
    this.#lastStream = id;
    if (this.#streams.size >= this.#maxStreams) {
      this.#sendNumber(RST_STREAM, id, REFUSED_STREAM);
      return;
    }
    const stream = new Http2Stream(this, id, headers, this.#streamWindow);
    this.#add(stream);
    stream.listener = this.#onStream(stream);
    if ((flags & END_STREAM) !== 0) stream.ended();
  }

  #add(stream: Http2Stream): void {
    // The old tables of a Map keep ended streams alive (see numbered.ts). A copy has none.
    if (++this.#added > MIN_STREAMS_PER_MAP + 4 * this.#streams.size) {
      this.#streams = new Map(this.#streams);
      this.#added = 0;
    }
    this.#streams.set(stream.id, stream);
  }

  #readHeaders(block: Buffer): Headers {
    try {
      return this.#headers.read(block);
    } catch {
      throw new ConnectionError(COMPRESSION_ERROR);
    }
  }

  #takeSettings(content: Buffer): void {
    for (let at = 0; at + 6 <= content.length; at += 6) {
      if (content.readUInt16BE(at) !== INITIAL_WINDOW_SIZE) continue;
      const window = content.readUInt32BE(at + 2);
      if (window > 0x7fffffff) throw new ConnectionError(FLOW_CONTROL_ERROR);
      // It holds for the streams that there are, too.
      for (const stream of this.#streams.values()) stream.window += window - this.#streamWindow;
      this.#streamWindow = window;
    }
    this.frame(SETTINGS, ACK, 0, 0);
    this.#unblock();
  }

  /** The client wants to be sent more, in one stream or, for 0, in all together. */
  #widen(id: number, bytes: number): void {
    const stream = this.#streams.get(id);
    if (id === 0) this.#window += bytes;
    else if (stream !== undefined) stream.window += bytes;
    if ((id === 0 ? this.#window : (stream?.window ?? 0)) > 0x7fffffff) throw new ConnectionError(FLOW_CONTROL_ERROR);
    this.#unblock();
  }

  #unblock(): void {
    if (this.#blocked.size > 0) {
      const blocked = [...this.#blocked];
      this.#blocked.clear();
      for (const stream of blocked) stream.sendWaiting();
    }
    if (this.#waiting.length > 0) this.#wake();
  }
}

/** A request with its response. */
export class Http2Stream {
  readonly connection: Http2Connection;
  readonly id: number;
  readonly headers: Headers;
  listener: StreamListener | undefined;
  /** How much the client wants to be sent. */
  window: number;
  /** The bytes that were read since the client was told so. */
  read = 0;
  /** Whether the client has said that it sends no more. */
  hasEnded = false;
  isClosed = false;
  /** Data that the client does not want yet, and its size. */
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** What is sent when nothing waits any more. */
  #trailers: Buffer | undefined;

  constructor(connection: Http2Connection, id: number, headers: Headers, window: number) {
    this.connection = connection;
    this.id = id;
    this.headers = headers;
    this.window = window;
  }

  /** The bytes that wait for the client to read them. */
  get unreadBytes(): number {
    return this.#waitingBytes + this.connection.socket.writableLength;
  }

  respond(headers: Buffer): void {
    this.connection.sendHeaders(this.id, headers, false);
  }

  write(data: Uint8Array): void {
    const sent = this.#waiting.length === 0 ? this.connection.sendData(this, data) : 0;
    if (sent === data.length) return;
    this.#waiting.push(data.subarray(sent));
    this.#waitingBytes += data.length - sent;
    if (sent > 0) this.sendWaiting();
  }

  /** Ends the response when everything before was sent. @param trailers its last headers. */
  end(trailers: Buffer = NO_HEADERS): void {
    this.#trailers = trailers;
    if (this.#waiting.length === 0) this.#finish(trailers);
  }

  sendWaiting(): void {
    for (;;) {
      const [data] = this.#waiting;
      if (data === undefined) break;
      const sent = this.connection.sendData(this, data);
      if (sent === 0) return;
      this.#waitingBytes -= sent;
      if (sent === data.length) this.#waiting.shift();
      else this.#waiting[0] = data.subarray(sent);
    }
    if (this.#trailers !== undefined) this.#finish(this.#trailers);
  }

  #finish(trailers: Buffer): void {
    if (trailers.length > 0) this.connection.sendHeaders(this.id, trailers, true);
    else this.connection.frame(DATA, END_STREAM, this.id, 0);
    this.connection.finish(this);
  }

  /** The client sends no more. */
  ended(): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.listener?.onEnd();
  }

  closed(): void {
    this.isClosed = true;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.listener?.onClose();
  }
}

function writeSetting(slab: Buffer, at: number, name: number, value: number): void {
  slab.writeUInt16BE(name, at);
  slab.writeUInt32BE(value, at + 2);
}
