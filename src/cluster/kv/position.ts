import { createHash } from "node:crypto";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";

/**
 * A watch's progress: it has delivered all changes up to log entry `after`, and the first `told` changes of entry
 * `after + 1`.
 */
export interface WatchProgress {
  readonly after: number;
  readonly told: number;
}

/** The progress after the first `told` changes of log entry `index`, or after all of them if `told` is 0. */
export function placeWithin(index: number, told: number): WatchProgress {
  return told === 0 ? { after: index, told } : { after: index - 1, told };
}

/** Whether `one` is less progress than `other`. */
export function isBefore(one: WatchProgress, other: WatchProgress): boolean {
  return one.after < other.after || (one.after === other.after && one.told < other.told);
}

/*
 * A position is a string that apps save. It encodes a watch's progress and its cluster: 18 bytes in base64url, with
 * big-endian numbers.
 *
 *      0 u48 cluster  the first bytes of the SHA-256 of the cluster's id
 *      6 u48 after
 *     12 u32 told
 *     16 u16 check    a checksum of the bytes before it
 *
 * Apps may keep positions for years, so every later version must read this format. Another format needs another length.
 */
const BYTES = 18;
const TEXT = /^[\w-]{24}$/;
const CLUSTER_BYTES = 6;

/** Encodes and decodes the positions of one cluster. */
export class Positions {
  readonly #cluster: Buffer;
  readonly #bytes = Buffer.alloc(BYTES);

  /** @param cluster the id of the cluster. */
  constructor(cluster: string) {
    this.#cluster = createHash("sha256").update(cluster).digest().subarray(0, CLUSTER_BYTES);
    this.#cluster.copy(this.#bytes);
  }

  write({ after, told }: WatchProgress): string {
    const bytes = this.#bytes;
    bytes.writeUIntBE(after, 6, 6);
    bytes.writeUInt32BE(told, 12);
    bytes.writeUInt16BE(checkOf(bytes), 16);
    return bytes.toString("base64url");
  }

  /**
   * @returns undefined if the position belongs to another cluster.
   * @throws RaftError `ERR_INVALID_OPTION` if the string is not a position.
   */
  read(position: string): WatchProgress | undefined {
    const bytes = Buffer.from(TEXT.test(position) ? position : "", "base64url");
    if (bytes.length !== BYTES || bytes.readUInt16BE(16) !== checkOf(bytes)) {
      throw invalidOption("after", "an index, or the position of a change", position.slice(0, 100));
    }
    if (!equalBytes(bytes.subarray(0, CLUSTER_BYTES), this.#cluster)) return undefined;
    return { after: bytes.readUIntBE(6, 6), told: bytes.readUInt32BE(12) };
  }
}

/** A checksum that detects a single wrong character, or a swap of two adjacent ones. */
function checkOf(bytes: Buffer): number {
  let check = 1;
  for (let at = 0; at < BYTES - 2; at++) check = (check * 31 + (bytes[at] as number)) & 0xffff;
  return check;
}
