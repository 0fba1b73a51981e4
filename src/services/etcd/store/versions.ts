import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { decode } from "../proto/protobuf.ts";
import type { Version } from "./key-history.ts";

/*
 * The key versions in a peer's store. Each is an etcd KeyValue message; a deletion has only `key` and `mod_revision`.
 *
 * A record costs more than a version, so the versions from one log entry share a record, whose value is `[lengths,
 * messages]`. A removed version has length 0 there. A record with a single version holds just its message.
 *
 * Records are in revision order: each one's key encodes the revision of its last version, and that version's position
 * among the revision's changes.
 */

/** The prefix of the records' keys. */
const PREFIX = "r";
/**
 * A record is closed at this size. Larger ones do not speed up puts, and slow down reads, since a record is read as a
 * whole.
 */
const RECORD_BYTES = 1 << 10;

/** The value of a record. */
export type Value = Uint8Array | readonly [lengths: readonly number[], messages: Uint8Array];

/** A version and its message. */
export type Found = readonly [version: Version, message: Uint8Array];

type StoredRecord = readonly [key: string, versions: readonly Found[]];

/**
 * Formats a number so that lexical order equals numeric order: the count of its hex digits minus one, then the digits.
 */
export function ordered(number: number | bigint): string {
  const digits = number.toString(16);
  return (digits.length - 1).toString(16) + digits;
}

/** The first key that a record with changes of a revision can have. */
export function recordOf(revision: number, change = 0): string {
  return PREFIX + ordered(revision) + ordered(change);
}

/** The versions that the current log entry has created and not yet written to the store. */
export class NewVersions {
  #versions: Version[] = [];
  #messages: Uint8Array[] = [];
  #bytes = 0;
  /** The place of the last version among the changes of its revision. */
  #change = 0;

  add(version: Version, message: Uint8Array, change: number): void {
    version.place = this.#versions.length;
    this.#versions.push(version);
    this.#messages.push(message);
    this.#bytes += message.length;
    this.#change = change;
  }

  /** The message of a version; undefined when it is in the store. */
  read({ record, place }: Version): Uint8Array | undefined {
    return record === "" ? this.#messages[place] : undefined;
  }

  get isFull(): boolean {
    return this.#bytes >= RECORD_BYTES;
  }

  write(state: StateWriter): void {
    const last = this.#versions.at(-1);
    if (last === undefined) return;
    const record = recordOf(last.mod_revision, this.#change);
    for (const version of this.#versions) version.record = record;
    const [message] = this.#messages;
    const lengths = this.#messages.map(({ length }) => length);
    state.put(record, lengths.length === 1 ? message : [lengths, Buffer.concat(this.#messages)]);
    this.#versions = [];
    this.#messages = [];
    this.#bytes = 0;
  }
}

/** The message at a place of a record. */
export function messageAt(value: Value, place: number): Uint8Array {
  if (value instanceof Uint8Array) return value;
  const [lengths, messages] = value;
  let start = 0;
  for (let at = 0; at < place; at++) start += lengths[at] as number;
  return messages.subarray(start, start + (lengths[place] as number));
}

/** Rewrites a record with only the kept versions, or deletes it if there are none. */
export function keepVersions(state: StateWriter, record: string, kept: readonly Found[]): void {
  const last = kept.at(-1)?.[0];
  if (last === undefined) {
    state.delete(record);
    return;
  }
  const lengths = new Array<number>(last.place + 1).fill(0);
  for (const [{ place }, message] of kept) lengths[place] = message.length;
  state.put(record, [lengths, Buffer.concat(kept.map(([, message]) => message))]);
}

function messagesOf(value: Value): Uint8Array[] {
  if (value instanceof Uint8Array) return [value];
  const [lengths, messages] = value;
  let end = 0;
  return lengths.map((length) => {
    end += length;
    return messages.subarray(end - length, end);
  });
}

/** A request reads no further record after this many versions, so that it does not starve the peer's other work. */
export const MAX_VERSIONS = 2_000;
/** The same limit in bytes. */
export const MAX_BYTES = 4 << 20;

/**
 * Reads the next records that have a version up to a revision, within the limits of one request.
 * @param from the key of the first record; "" for the beginning.
 * @returns `next`: the continuation cursor; undefined if no records remain.
 */
export function nextRecords(
  state: StateReader,
  revision: number,
  from: string,
): { readonly records: readonly StoredRecord[]; readonly next: string | undefined } {
  const records: StoredRecord[] = [];
  let count = 0;
  let bytes = 0;
  for (const record of recordsFrom(state, from)) {
    const [, versions] = record;
    if ((versions[0]?.[0].mod_revision ?? 0) > revision) break;
    if (count >= MAX_VERSIONS || bytes > MAX_BYTES) return { records, next: record[0] };
    records.push(record);
    count += versions.length;
    for (const [, message] of versions) bytes += message.length;
  }
  return { records, next: undefined };
}

/** Reads the records from a key on. */
export function* recordsFrom(state: StateReader, from: string): Generator<StoredRecord> {
  for (const [record, value] of state.entries({ prefix: PREFIX, from })) {
    const versions: Found[] = [];
    const messages = messagesOf(value as Value);
    for (let place = 0; place < messages.length; place++) {
      const message = messages[place] as Uint8Array;
      const bytes = message.length;
      if (bytes === 0) continue;
      const { key, create_revision, mod_revision, version, lease } = decode("KeyValue", message);
      versions.push([{ key, create_revision, mod_revision, version, lease, bytes, change: 0, record, place }, message]);
    }
    yield [record, versions];
  }
}
