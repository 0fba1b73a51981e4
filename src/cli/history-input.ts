import { createReadStream } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { addAbortSignal, type Readable } from "node:stream";
import { MAX_TEXT_BYTES, tooLong } from "../testing/history-file/text.ts";
import { UsageError } from "./usage.ts";

/**
 * Reads the bytes of a history from a file, or from stdin if `file` is "-".
 * @throws UsageError for a folder; RaftError `ERR_INVALID_HISTORY` if there are more bytes than can be checked, without
 * reading all of them; an AbortError when the signal is aborted.
 */
export async function readInput(file: string, signal: AbortSignal): Promise<Uint8Array> {
  if (file === "-") return await collect(process.stdin, signal);
  const found = await stat(file);
  if (found.isDirectory()) {
    throw new UsageError(`check: "${file}" is a folder: name the file, such as history.edn in it`);
  }
  if (found.size > MAX_TEXT_BYTES) throw tooLong();
  // The size is known in advance only for a regular file, not for a pipe.
  return found.isFile() ? await readFile(file, { signal }) : await collect(createReadStream(file), signal);
}

async function collect(stream: Readable, signal: AbortSignal): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of addAbortSignal(signal, stream)) {
    size += chunk.length;
    if (size > MAX_TEXT_BYTES) throw tooLong();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, size);
}
