import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { removeFile } from "../../../base/system/busy-files.ts";
import { writeBesideStore } from "../../directory/beside-store.ts";
import { checkedText, isIntact } from "../../directory/checked-json.ts";
import type { Environment, Evidence, Records } from "../evidence.ts";
import { lastOf, mergeRecords, RECORD_BYTES } from "./records.ts";
import { currentEnvironment, UNKNOWN_ENVIRONMENT } from "./replay-difference.ts";
import type { SummedEvidence } from "./summed-check.ts";

// The file has a header in checked JSON, zeros up to the next multiple of a record's size, and then the records. There is
// at least one zero, so a reader of format 4, which is only such JSON, finds the file damaged and ignores it.

const EVIDENCE_FILE = "evidence";
/** Raise it whenever the meaning of a field or the computation of a digest changes. Evidence of an unknown format is ignored. */
const FORMAT = 5;
const SUMMED_FORMAT = 4;

/**
 * The file keeps the records of this many entries before the peer's snapshot, and is trimmed once it has twice as many.
 * They are for the other peers, which may not have applied those entries when the process is killed.
 */
export const KEPT_BEFORE_SNAPSHOT = 16_384;

/** What a peer's last run has left. At most one of the two is defined. */
export interface FoundEvidence {
  readonly own?: Evidence | undefined;
  readonly summed?: SummedEvidence | undefined;
}

/** The evidence in a peer's folder, if its header is intact and was written for the store with this id. */
export function readEvidence(folder: string, store: string): FoundEvidence {
  const bytes = unlessThrown(() => readFileSync(join(folder, EVIDENCE_FILE))) ?? Buffer.alloc(0);
  const zero = bytes.indexOf(0);
  const textBytes = zero < 0 ? bytes.length : zero;
  const header = unlessThrown(() => JSON.parse(bytes.toString("utf8", 0, textBytes)));
  if (!isIntact(header) || header.store !== store) return {};
  if (header.format === SUMMED_FORMAT) return { summed: header.evidence };
  if (header.format !== FORMAT) return {};
  const body = bytes.subarray(headerBytesOf(textBytes));
  const memory = new SharedArrayBuffer(body.length - (body.length % RECORD_BYTES));
  body.copy(new Uint8Array(memory));
  return { own: { first: header.first, words: new Int32Array(memory), environment: header.environment } };
}

/** Removes the evidence from a peer's folder. An error leaves it. */
export function removeEvidence(folder: string): void {
  unlessThrown(() => removeFile(join(folder, EVIDENCE_FILE)));
}

/**
 * Adds records to the evidence in a peer's folder. A write is one system call, unless it is the first, trims the file
 * or adds the environment. Those replace the file. Node.js closes the descriptor if the thread is terminated.
 */
export class EvidenceWriter {
  readonly #folder: string;
  readonly #store: string;
  #file: { readonly descriptor: number; readonly first: number; readonly headerBytes: number } | undefined;
  #environment: Environment | undefined;

  constructor(folder: string, store: string) {
    this.#folder = folder;
    this.#store = store;
  }

  /**
   * Never throws. An error, such as a full disk, loses only these records.
   * @param base the last entry of the peer's snapshot, or 0.
   * @param isAwaited whether a reply waits. Finding out the environment takes tens of milliseconds, so the first other
   * write does that.
   */
  write(records: Records, base: number, isAwaited: boolean): void {
    if (!isAwaited && this.#environment === undefined) {
      this.#environment = currentEnvironment();
      this.close();
    }
    const file = this.#file;
    if (file === undefined || records.first < file.first || file.first <= base - 2 * KEPT_BEFORE_SNAPSHOT) {
      this.#replace(records, base + 1 - KEPT_BEFORE_SNAPSHOT);
      return;
    }
    const { words } = records;
    const position = file.headerBytes + (records.first - file.first) * RECORD_BYTES;
    unlessThrown(() => writeSync(file.descriptor, words, 0, words.byteLength, position));
  }

  /** Idempotent. */
  close(): void {
    const file = this.#file;
    this.#file = undefined;
    if (file !== undefined) unlessThrown(() => closeSync(file.descriptor));
  }

  #replace(added: Records, from: number): void {
    this.close();
    const { own } = readEvidence(this.#folder, this.#store);
    const { first, words } = mergeRecords(own !== undefined && lastOf(own) >= from ? own : added, added, from);
    const environment = this.#environment ?? own?.environment ?? UNKNOWN_ENVIRONMENT;
    const text = Buffer.from(checkedText({ format: FORMAT, store: this.#store, first, environment }));
    const headerBytes = headerBytesOf(text.length);
    const content = Buffer.concat([text, Buffer.alloc(headerBytes - text.length), new Uint8Array(words.buffer)]);
    if (!writeBesideStore(this.#folder, EVIDENCE_FILE, content)) return;
    const descriptor = unlessThrown(() => openSync(join(this.#folder, EVIDENCE_FILE), "r+"));
    if (descriptor !== undefined) this.#file = { descriptor, first, headerBytes };
  }
}

function headerBytesOf(textBytes: number): number {
  return (Math.floor(textBytes / RECORD_BYTES) + 1) * RECORD_BYTES;
}
