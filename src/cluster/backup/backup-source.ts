import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { isAnyArrayBuffer } from "node:util/types";
import { invalidOption } from "../../base/options/invalid-option.ts";

/** The path of a backup, or its bytes. */
export type BackupSource = string | AsyncIterable<Uint8Array | ArrayBuffer>;

/** @throws RaftError `ERR_INVALID_OPTION` if the source is not iterable, as a `Blob` or a `Response`. */
export function streamOf(source: BackupSource): Readable {
  if (typeof source === "string") return createReadStream(source, { highWaterMark: 1 << 20 });
  // A wrapper around a stream would wait for that stream's next bytes before it could end.
  if (source instanceof Readable) return source;
  if (ArrayBuffer.isView(source)) return Readable.from([source]);
  if (Symbol.asyncIterator in source || Symbol.iterator in source) return Readable.from(source);
  const expected =
    "a path or a stream, such as stream() of a Blob, body of a Response, or createReadStream() of a file handle";
  throw invalidOption("source", expected, Object(source).constructor?.name);
}

/** The chunks of a stream. @throws RaftError `ERR_INVALID_OPTION` at one that is not binary. */
export async function* bytesOf(stream: Readable): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of stream as AsyncIterable<unknown>) {
    if (isAnyArrayBuffer(chunk)) yield Buffer.from(chunk);
    else if (ArrayBuffer.isView(chunk)) yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    else throw invalidOption("source", "a stream of bytes, without an encoding", typeof chunk);
  }
}
