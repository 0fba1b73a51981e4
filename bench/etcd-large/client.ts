import { decode, encode } from "../../src/services/etcd/proto/protobuf.ts";
import { Connection, type RawCall } from "../../test/services/etcd/differential/connection.ts";

/** The numbers of the repeated fields that are counted. */
export const KVS = 2;
const EVENTS = 11;
const CREATED = 3;
const CANCELED = 4;
const LENGTH_DELIMITED = 2;

export interface WatchStream extends RawCall {
  /** Resolves when the first watcher exists. */
  readonly created: Promise<void>;
  /** Resolves when the expected number of events has arrived. Rejects when a watcher or the stream ends first. */
  readonly complete: Promise<void>;
}

/** A client that neither copies nor decodes large responses, so that it leaves the CPU to the server. */
export class Client {
  readonly #connection: Connection;

  constructor(url: string) {
    this.#connection = new Connection(url);
  }

  /** @returns the response in pieces. @throws Error with the text of a status other than OK. */
  async call(method: string, request: Uint8Array): Promise<readonly Buffer[]> {
    const { code, text, pieces } = await this.#connection.unary(method, request);
    if (code !== 0) throw new Error(`${method}: status ${code}: ${text}`);
    return pieces;
  }

  /** The store's revision, by a linearizable range. */
  async revision(): Promise<number> {
    const pieces = await this.call("KV/Range", encode("RangeRequest", { key: "none" }));
    return decode("RangeResponse", Buffer.concat(pieces)).header?.revision ?? 0;
  }

  watch(expectedEvents: number): WatchStream {
    const [created, complete] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    let events = 0;
    const call = this.#connection.stream("Watch/Watch", (pieces) => {
      const counts = countFields(pieces);
      if (counts[CANCELED]) complete.reject(new Error("a watcher was cancelled"));
      if (counts[CREATED]) created.resolve();
      events += counts[EVENTS] ?? 0;
      if (events >= expectedEvents) complete.resolve();
    });
    complete.promise.catch(() => created.resolve());
    call.ended.then(({ text }) => complete.reject(new Error(`the watch ended after ${events} events: ${text}`)));
    return { ...call, created: created.promise, complete: complete.promise };
  }

  close(): void {
    this.#connection.close();
  }
}

/** How often each field occurs at the top level of a message, by field number. */
export function countFields(pieces: readonly Buffer[]): number[] {
  const counts: number[] = [];
  let index = 0;
  let at = 0;
  /** Moves on to the piece that holds the position. */
  const hasMore = () => {
    for (let piece = pieces[index]; piece !== undefined && at >= piece.length; piece = pieces[++index]) {
      at -= piece.length;
    }
    return index < pieces.length;
  };
  const varint = () => {
    let value = 0;
    for (let scale = 1, byte = 128; byte > 127 && hasMore(); scale *= 128) {
      byte = pieces[index]?.[at++] ?? 0;
      value += (byte & 127) * scale;
    }
    return value;
  };
  while (hasMore()) {
    const tag = varint();
    const value = varint();
    if ((tag & 7) === LENGTH_DELIMITED) at += value;
    counts[tag >> 3] = (counts[tag >> 3] ?? 0) + 1;
  }
  return counts;
}
