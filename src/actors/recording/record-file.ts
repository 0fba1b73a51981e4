import { closeSync, mkdirSync, openSync, readFileSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { Packr } from "msgpackr/pack";
import { Unpackr } from "msgpackr/unpack";
import { RaftError } from "../../base/errors/errors.ts";
import { PRIVATE_FILE, PRIVATE_FOLDER } from "../../base/system/private-modes.ts";
import type { RaftRecord, RecordedStep, RecordSink, RecordStart } from "./record.ts";

/** The maximum size of a record. The last frame of a truncated record says that the rest is missing. */
const MAX_RECORD_BYTES = 1 << 28;

/** How many bytes are buffered before they are written without a `flush`. */
const BUFFER_BYTES = 1 << 16;

const LENGTH_BYTES = 4;

/** The last frame of a record that reached its maximum size. */
const CUT = "cut";

/** Property names are written only where they first occur, so frames must be decoded in order. */
const FORMAT = { sequential: true, useRecords: true, useToJSON: false } as const;

/**
 * A file with the record of one incarnation of a peer. It consists of frames: a 4-byte little-endian length, and that
 * many bytes of MessagePack. The first frame is a `RecordStart`, and the others are `RecordedStep`s.
 *
 * Writes are not flushed to disk, so the file survives the death of the thread or the process but not of the machine,
 * and its last frame may be incomplete.
 */
export class RecordFile implements RecordSink {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #maxBytes: number;
  readonly #packr = new Packr({ ...FORMAT });
  #buffer = new Uint8Array(2 * BUFFER_BYTES);
  #filled = 0;
  #bytes = 0;
  #isCut = false;

  /**
   * @param path the path of the file, which must not exist. Its folder is created if needed.
   * @throws RaftError `ERR_STORAGE_FAILED` if the file exists or cannot be created. All other methods throw it if a
   * write fails.
   */
  constructor(path: string, maxBytes = MAX_RECORD_BYTES) {
    this.#path = path;
    this.#maxBytes = maxBytes;
    this.#descriptor = this.#orFailed(() => {
      mkdirSync(dirname(path), { recursive: true, mode: PRIVATE_FOLDER });
      return openSync(path, "wx", PRIVATE_FILE);
    });
  }

  start(start: RecordStart): void {
    this.#add(start);
  }

  step(step: RecordedStep): void {
    this.#add(step);
  }

  flush(): void {
    if (this.#filled === 0) return;
    this.#orFailed(() => {
      for (let at = 0; at < this.#filled;) at += writeSync(this.#descriptor, this.#buffer, at, this.#filled - at);
    });
    this.#filled = 0;
  }

  close(): void {
    this.flush();
    closeSync(this.#descriptor);
  }

  #add(frame: RecordStart | RecordedStep): void {
    if (this.#isCut) return;
    const bytes = this.#packr.pack(frame);
    this.#bytes += LENGTH_BYTES + bytes.byteLength;
    this.#isCut = this.#bytes > this.#maxBytes;
    this.#append(this.#isCut ? this.#packr.pack(CUT) : bytes);
  }

  #append(bytes: Uint8Array): void {
    const needed = this.#filled + LENGTH_BYTES + bytes.byteLength;
    if (needed > this.#buffer.byteLength) {
      const larger = new Uint8Array(2 * needed);
      larger.set(this.#buffer.subarray(0, this.#filled));
      this.#buffer = larger;
    }
    new DataView(this.#buffer.buffer).setUint32(this.#filled, bytes.byteLength, true);
    this.#buffer.set(bytes, this.#filled + LENGTH_BYTES);
    this.#filled = needed;
    if (this.#filled >= BUFFER_BYTES) this.flush();
  }

  #orFailed<Value>(work: () => Value): Value {
    try {
      return work();
    } catch (cause) {
      throw new RaftError("ERR_STORAGE_FAILED", `the record ${this.#path} cannot be written: ${String(cause)}`, {
        cause,
        outcome: "unknown",
      });
    }
  }
}

/** The suffix of every record's file name, after the peer and its incarnation. */
export const RECORD_SUFFIX = ".record";

export function recordPath(folder: string, peer: string, incarnation: number): string {
  return join(folder, `${peer}.${incarnation}${RECORD_SUFFIX}`);
}

/**
 * Reads a file written by a {@link RecordFile}. An incomplete last frame is ignored, since neither another peer nor the
 * disk has seen the effects of that step.
 * @returns undefined if even the first frame is incomplete.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the file is not a record.
 */
export function readRecord(path: string): RaftRecord | undefined {
  // Not a Buffer, which a deep comparison would distinguish from a Uint8Array with the same bytes.
  const bytes = new Uint8Array(readFileSync(path));
  const view = new DataView(bytes.buffer);
  const unpackr = new Unpackr({ ...FORMAT });
  const frames: unknown[] = [];
  for (let at = 0; at + LENGTH_BYTES <= bytes.byteLength;) {
    const end = at + LENGTH_BYTES + view.getUint32(at, true);
    if (end > bytes.byteLength) break;
    try {
      frames.push(unpackr.unpack(bytes.subarray(at + LENGTH_BYTES, end)));
    } catch (cause) {
      throw notARecord(path, `its frame ${frames.length} cannot be decoded`, cause);
    }
    at = end;
  }
  const isCut = frames.at(-1) === CUT;
  if (isCut) frames.pop();
  const [start, ...steps] = frames;
  if (start === undefined) return undefined;
  if ((start as Partial<RecordStart>).format !== 1) throw notARecord(path, "it does not start with a format 1 header");
  return { start: start as RecordStart, steps: steps as RecordedStep[], isCut };
}

function notARecord(path: string, why: string, cause?: unknown): RaftError {
  return new RaftError("ERR_STORAGE_CORRUPT", `${path} is not a record of a peer: ${why}`, { cause });
}
