import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { crc32 } from "../../base/bytes/crc32.ts";
import { RaftError } from "../../base/errors/errors.ts";
import type { Batch } from "../../raft/entry.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";

/*
 * The format of an archive. docs/internals/formats.md describes it to users.
 *
 *     log/<number>                 a `Segment`. They are numbered from 1, and each is created only if it is absent
 *     data/<id>.<piece>            the pieces of a base, numbered from 1. Piece 0 is its `Manifest`
 *     bases/<after>-<time>-<id>    empty: lists a complete base
 *     takeovers/<number>           empty: a takeover may be among the `TAKEOVER_WINDOW` segments from this one on
 *
 * Every other file is:
 *
 *      0 "flotarch"
 *      8 u32 checksum    CRC-32 of the file's name, and then of the rest of the file
 *     12 u32 format      1, but see `LATEST_FORMAT`
 *     16     gzip of: u32 length of the header, the header as JSON, the payload
 */
export const FORMAT = 1;
/**
 * All formats have the same layout. The number stops the builds that would misread the log after a file: a manifest, or
 * an empty segment that precedes the first such entries after an older base. Other segments keep format 1, since a writer
 * of such a build must read the last one to learn that it was replaced.
 */
export const LATEST_FORMAT = 6;
const MAGIC = Buffer.from("flotarch");
const [CHECKSUM_AT, FORMAT_AT, CONTENT_AT] = [8, 12, 16];

export const TAKEOVER_WINDOW = 64;

/** The error for a file that a later version of flotilla has written. */
export class LaterFormat extends RaftError {}

/** Names a base. Times are milliseconds since 1970, on the writer's clock. */
export interface BaseName {
  /** The entries that follow the base are in the segments after this one. */
  readonly after: number;
  /** The base serves restores from this time on. */
  readonly time: number;
  /**
   * `<began>-<until>-<random>`. While nothing names the base, retention spares its pieces until it has deleted the segment
   * `began`, which was the last when the upload began, and until the time `until` has passed.
   */
  readonly id: string;
}

/** Describes a base: a backup whose log has only committed entries. */
export interface Manifest {
  /** That of its file, whose header has the other fields. */
  readonly format: number;
  readonly header: BackupHeader;
  /** The term of its last entry. */
  readonly lastTerm: number;
  readonly pieces: number;
  /** The size of its state and its log, before compression. */
  readonly bytes: number;
  /** The `position` of the segment that it comes after. */
  readonly position: number;
}

/** The header of a piece. A state keeps the sizes of its blocks, since each becomes a chunk of the restored snapshot. */
export type PieceHeader = { readonly kind: "state"; readonly sizes: readonly number[] } | { readonly kind: "log" };

/** The writer's clock was set back from `to` to `from` before a segment, and so has shown the times between them twice. */
export interface Setback {
  readonly segment: number;
  readonly from: number;
  readonly to: number;
}

/** The header of a segment of the log. Its payload is the committed batches that follow those of the one before. */
export interface LogHeader {
  readonly kind: "log";
  readonly cluster: string;
  /** The run of that cluster that has written it; see writers.ts. */
  readonly writer: string;
  /** When its entries were read. */
  readonly time: number;
  /** The checksum of the segment before it; 0 for the first. */
  readonly previous: number;
  /** A base of its history. If `start.after` is its own number, it begins a history with that base, and has no batches. */
  readonly start: BaseName;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The bytes of all batches of its history so far. */
  readonly position: number;
  /** Those that affect the segments that are retained. */
  readonly setbacks: readonly Setback[];
  /** All entries that were committed before this time are in the segments up to this one. Early writers omit it. */
  readonly through?: number;
  /** Present if its entries' times cannot be trusted. They were committed between this and `time`. */
  readonly since?: number;
  /** With `since`: the time by which the log's time agrees with the clock again. */
  readonly skewedUntil?: number;
  /** Present in the segment that completes a takeover: the peers of the new cluster. */
  readonly members?: Pick<BackupHeader, "peers" | "began">;
  /** For its configuration entries, by index: the voters of a cluster that is restored there, if the writer knew them. */
  readonly settled?: Readonly<Record<number, readonly string[]>>;
}

/**
 * The header of a segment that fences the writer before it. It does not depend on the segments before it, so a takeover can
 * compete with a busy writer for the next number without reading them.
 */
export interface TakeoverHeader {
  readonly kind: "takeover";
  /** The new writer. */
  readonly cluster: string;
  /** The writer that it has meant to replace. */
  readonly from: string;
  readonly time: number;
  /** If it has gone back in time: the id of the base with which it begins a history. */
  readonly base?: string;
  /** Present in a barrier, which may stand ahead of the writer: the numbers from this one up to its own may still be free. */
  readonly reservedFrom?: number;
}

interface Stored {
  readonly number: number;
  readonly checksum: number;
}

export type LogSegment = LogHeader & Stored;
/** A segment as it was read. */
export type Segment = (LogSegment | (TakeoverHeader & Stored)) & { readonly batches: readonly Batch[] };

/** The base with which a segment begins a history; undefined if it continues one. */
export function startIn(segment: Segment): BaseName | undefined {
  const { number: after, time } = segment;
  if (segment.kind === "takeover") return segment.base === undefined ? undefined : { after, time, id: segment.base };
  return segment.start.after === after ? segment.start : undefined;
}

/** A number as text that sorts as the number does. */
export function padded(number: number): string {
  return String(number).padStart(12, "0");
}

export const segmentFile = (number: number) => `log/${padded(number)}`;
export const takeoverFile = (number: number) => `takeovers/${padded(number)}`;
export const pieceFile = (id: string, piece: number) => `data/${id}.${piece}`;
export const baseFile = ({ after, time, id }: BaseName) => `bases/${padded(after)}-${time}-${id}`;

/** The number of a file in `log` or `takeovers`; undefined for a file that is not of the archive. */
export function numberIn(name: string): number | undefined {
  return /^\d{12}$/.test(name) ? Number(name) : undefined;
}

/** The same for a file in `bases`. */
export function baseIn(name: string): BaseName | undefined {
  const [, after, time, id] = /^(\d{12})-(\d+)-(\d{12}-\d+-[\da-f]+)$/.exec(name) ?? [];
  return id === undefined ? undefined : { after: Number(after), time: Number(time), id };
}

/** The same for a file in `data`: its path, the id of its base, and the numbers in that id. */
export function pieceIn(name: string) {
  const [, id, began, until] = /^((\d{12})-(\d+)-[\da-f]+)\.\d+$/.exec(name) ?? [];
  return id === undefined ? undefined : { file: `data/${name}`, id, began: Number(began), until: Number(until) };
}

/** Encodes a file. The fastest level of gzip already saves three quarters of a log. */
export async function encodeFile(
  name: string,
  header: object,
  payload: readonly Uint8Array[] = [],
  format = FORMAT,
): Promise<Buffer> {
  const json = Buffer.from(JSON.stringify(header));
  const content = Buffer.concat([Buffer.alloc(4), json, ...payload]);
  content.writeUInt32LE(json.byteLength);
  const file = Buffer.concat([
    MAGIC,
    Buffer.alloc(8),
    await promisify(gzip)(content, { level: 1, chunkSize: 1 << 18 }),
  ]);
  file.writeUInt32LE(format, FORMAT_AT);
  file.writeUInt32LE(crc32(file.subarray(FORMAT_AT), crc32(name)), CHECKSUM_AT);
  return file;
}

/** The checksum of a file; undefined if the file is damaged, or was written under another name. */
export function checksumOf(name: string, bytes: Uint8Array): number | undefined {
  const file = bufferOf(bytes);
  if (file.byteLength < CONTENT_AT || !equalBytes(MAGIC, file.subarray(0, CHECKSUM_AT))) return undefined;
  const checksum = file.readUInt32LE(CHECKSUM_AT);
  return checksum === crc32(file.subarray(FORMAT_AT), crc32(name)) ? checksum : undefined;
}

/**
 * Decodes a file whose checksum holds.
 * @param where names it in an error.
 * @throws LaterFormat
 */
export async function decodeFile<Header>(
  where: string,
  bytes: Uint8Array,
): Promise<[Header, payload: Buffer, format: number]> {
  const format = bufferOf(bytes).readUInt32LE(FORMAT_AT);
  if (format < FORMAT || format > LATEST_FORMAT) {
    const message = `${where} has format ${format}, but this version of flotilla reads archives up to format ${LATEST_FORMAT}: upgrade it`;
    throw new LaterFormat("ERR_STORAGE_LOST", message);
  }
  const content = await promisify(gunzip)(bytes.subarray(CONTENT_AT), { chunkSize: 1 << 18 });
  const end = 4 + content.readUInt32LE();
  return [JSON.parse(content.toString("utf8", 4, end)), content.subarray(end), format];
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
