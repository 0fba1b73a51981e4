import { copyShared, getUint32, small } from "../../base/bytes/bytes.ts";
import { unfilledBytes } from "../../base/bytes/unfilled-bytes.ts";
import { InvariantError, invariant } from "../../base/errors/errors.ts";
import { parseBatches } from "../../raft/entry.ts";
import type { InstallSnapshot, Message, MessageType, PeerId } from "../../raft/message.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";

/**
 * The messages that one peer sends to another together. `bytes` holds one frame per message:
 *
 *     frame  0 u32 length   of the whole frame
 *            4 u8  type
 *            5     the message's fields in the order of their declaration: numbers as f64, booleans as u8. An AppendEntries
 *                  ends with its batches (see entry.ts). An InstallSnapshot ends with the length of its info as f64, the info as
 *                  JSON, and the data. `isQuiet` and `isQuiescent` exclude each other, and share a u8 with the values 1 and 2.
 *                  The upper six bits of that u8 hold `backoff`.
 *
 * All numbers are little-endian. The network reads only lengths and types.
 */
export interface Packet {
  readonly kind: "packet";
  readonly from: PeerId;
  readonly to: PeerId;
  /** The sender's incarnation. */
  readonly fromIncarnation: number;
  /** The receiver's incarnation, or 0 if the sender does not know it: the packet then goes to the live one. */
  readonly toIncarnation: number;
  /**
   * Whether all its messages are quiet. Such a packet does not wake the receiver, which reads it in its next iteration.
   */
  readonly isQuiet: boolean;
  /** The packet owns this buffer: it is transferred on the way, and the receiver may write to the batches in it. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** The contents of a packet before encoding. */
export interface Bundle extends Omit<Packet, "kind" | "bytes"> {
  readonly messages: readonly Message[];
}

export function packetOf({ from, to, fromIncarnation, toIncarnation, isQuiet, messages }: Bundle): Packet {
  return { kind: "packet", from, to, fromIncarnation, toIncarnation, isQuiet, bytes: encodeFrames(messages) };
}

/** What the network delivers to a peer. */
export type Delivery =
  /** `arrivedAt`: when a quiet packet reached the inbox, by the clock of the peer's timers. */
  | (Packet & { readonly arrivedAt?: number | undefined })
  /** That incarnation of `peer` has died. */
  | { readonly kind: "down"; readonly peer: PeerId; readonly incarnation: number }
  /** The network or a peer's state has changed; see `Raft.wake`. */
  | { readonly kind: "wake" }
  /** A call to `peer` failed because the request or its reply was lost. Reported only with a labrpc profile. */
  | { readonly kind: "unreachable"; readonly peer: PeerId };

/** Copies a packet, with other bytes. */
export function packetWith(packet: Packet, bytes: Packet["bytes"]): Packet {
  const { kind, from, to, fromIncarnation, toIncarnation, isQuiet } = packet;
  return { kind, from, to, fromIncarnation, toIncarnation, isQuiet, bytes };
}

/** Stamps a quiet packet with its time of arrival. */
export function arrived(packet: Packet, arrivedAt: number): Delivery {
  const { kind, from, to, fromIncarnation, toIncarnation, isQuiet, bytes } = packet;
  return { kind, from, to, fromIncarnation, toIncarnation, isQuiet, bytes, arrivedAt };
}

/** The fields of a packet that precede its frames in a ring buffer. */
export class PacketHeader {
  readonly bytes = new Uint8Array(24);
  readonly #view = new DataView(this.bytes.buffer);

  set(tag: number, fromIncarnation: number, toIncarnation: number, isQuiet: boolean, sentAt: number): void {
    this.#view.setFloat64(0, sentAt);
    this.#view.setInt32(8, fromIncarnation);
    this.#view.setInt32(12, toIncarnation);
    this.#view.setInt32(16, isQuiet ? 1 : 0);
    this.#view.setInt32(20, tag);
  }

  /** Names the two peers, since a ring buffer outlives them; see `LinkTable.tag`. */
  get tag(): number {
    return this.#view.getInt32(20);
  }

  /** When a quiet packet was sent. Undefined for other packets: they wake the receiver, which reads them at once. */
  get sentAt(): number | undefined {
    return this.#view.getFloat64(0) || undefined;
  }

  get fromIncarnation(): number {
    return this.#view.getInt32(8);
  }

  get toIncarnation(): number {
    return this.#view.getInt32(12);
  }

  get isQuiet(): boolean {
    return this.#view.getInt32(16) === 1;
  }
}

const FRAME_HEADER_BYTES = 5;
const MAX_FRAME_BYTES = 2 ** 32 - 1;
const QUIET = 1;
const QUIESCENT = 2;
const BACKOFF_SHIFT = 2;

/** The flags of an AppendEntriesReply. */
const SUCCESS = 1;
const WAITING = 2;
const NOTHING = new Uint8Array();

/** The code of each message type in a frame. */
export const TYPE_CODES: Readonly<Record<MessageType, number>> = {
  PreVote: 1,
  PreVoteReply: 2,
  RequestVote: 3,
  RequestVoteReply: 4,
  AppendEntries: 5,
  AppendEntriesReply: 6,
  InstallSnapshot: 7,
  InstallSnapshotReply: 8,
  ReadIndex: 9,
  ReadIndexReply: 10,
  TimeoutNow: 11,
};

/** The inverse of {@link TYPE_CODES}. */
export const TYPES: readonly (MessageType | undefined)[] = Object.entries(TYPE_CODES).reduce<
  (MessageType | undefined)[]
>((types, [type, code]) => {
  types[code] = type as MessageType;
  return types;
}, []);

/** The length of a frame with its header, but without parts of variable length: batches, and a snapshot's info and data. */
const FIXED_BYTES: Readonly<Record<MessageType, number>> = {
  PreVote: FRAME_HEADER_BYTES + 3 * 8,
  PreVoteReply: FRAME_HEADER_BYTES + 2 * 8 + 1,
  RequestVote: FRAME_HEADER_BYTES + 3 * 8 + 1,
  RequestVoteReply: FRAME_HEADER_BYTES + 8 + 1,
  AppendEntries: FRAME_HEADER_BYTES + 5 * 8 + 1,
  AppendEntriesReply: FRAME_HEADER_BYTES + 6 * 8 + 1,
  InstallSnapshot: FRAME_HEADER_BYTES + 6 * 8,
  InstallSnapshotReply: FRAME_HEADER_BYTES + 4 * 8 + 1,
  ReadIndex: FRAME_HEADER_BYTES + 2 * 8,
  ReadIndexReply: FRAME_HEADER_BYTES + 3 * 8 + 1,
  TimeoutNow: FRAME_HEADER_BYTES + 8,
};

/** Whether a message is a request. All others are replies. */
export function isRequest(type: MessageType): boolean {
  switch (type) {
    case "PreVote":
    case "RequestVote":
    case "AppendEntries":
    case "InstallSnapshot":
    case "ReadIndex":
    case "TimeoutNow":
      return true;
    case "PreVoteReply":
    case "RequestVoteReply":
    case "AppendEntriesReply":
    case "InstallSnapshotReply":
    case "ReadIndexReply":
      return false;
  }
}

/**
 * A scratch copy of the current frame's fixed part, and an offset that advances with each field written or read.
 * Copying these bytes is faster than creating a DataView per packet, or coding each number byte by byte.
 */
class Cursor {
  readonly #bytes = new Uint8Array(Math.max(...Object.values(FIXED_BYTES)));
  readonly #view = new DataView(this.#bytes.buffer);
  /** A prefix view for every length, so that none is allocated per frame. */
  readonly #prefixes = Array.from({ length: this.#bytes.length + 1 }, (_, end) => this.#bytes.subarray(0, end));
  #offset = 0;

  /** Begins to write a frame. */
  begin(type: MessageType, length: number): void {
    this.#view.setUint32(0, length, true);
    this.#bytes[4] = TYPE_CODES[type];
    this.#offset = FRAME_HEADER_BYTES;
  }

  putNumber(value: number): void {
    this.#view.setFloat64(this.#offset, value, true);
    this.#offset += 8;
  }

  putFlag(value: boolean): void {
    this.putChoice(value ? 1 : 0);
  }

  putChoice(value: number): void {
    this.#bytes[this.#offset++] = value;
  }

  get written(): Uint8Array {
    return this.#prefixes[this.#offset] as Uint8Array;
  }

  /** Begins to read the frame whose fixed part lies from `start` to `end`. */
  load(bytes: Uint8Array, start: number, end: number): void {
    this.#bytes.set(end - start === bytes.length ? bytes : bytes.subarray(start, end));
    this.#offset = FRAME_HEADER_BYTES;
  }

  number(): number {
    const value = this.#view.getFloat64(this.#offset, true);
    this.#offset += 8;
    return small(value);
  }

  flag(): boolean {
    const value = this.byte();
    if (value > 1) throw new InvariantError(`a boolean is 0 or 1, got ${value} at byte ${this.#offset - 1} of a frame`);
    return value === 1;
  }

  byte(): number {
    return this.#bytes[this.#offset++] ?? 0;
  }
}

const cursor = new Cursor();

/** Whether messages of this type have a part of variable length. */
function isOpenEnded(type: MessageType): boolean {
  return type === "AppendEntries" || type === "InstallSnapshot";
}

/** Encodes the info of a snapshot. Empty if the message has none. */
function infoBytes({ info }: InstallSnapshot): Uint8Array {
  return info === undefined ? NOTHING : Buffer.from(JSON.stringify(info));
}

function frameBytes(message: Message): number {
  let length = FIXED_BYTES[message.type];
  if (message.type === "AppendEntries") for (const batch of message.batches) length += batch.bytes.byteLength;
  if (message.type === "InstallSnapshot") length += infoBytes(message).byteLength + message.data.byteLength;
  invariant(
    length <= MAX_FRAME_BYTES,
    () => `a message of ${length} bytes exceeds the frame limit of ${MAX_FRAME_BYTES}`,
  );
  return length;
}

function writeFields(message: Message): void {
  switch (message.type) {
    case "PreVote":
    case "RequestVote":
      cursor.putNumber(message.term);
      cursor.putNumber(message.lastLogIndex);
      cursor.putNumber(message.lastLogTerm);
      if (message.type === "RequestVote") cursor.putFlag(message.isTransfer === true);
      return;
    case "PreVoteReply":
      cursor.putNumber(message.term);
      cursor.putNumber(message.proposedTerm);
      cursor.putFlag(message.voteGranted);
      return;
    case "RequestVoteReply":
      cursor.putNumber(message.term);
      cursor.putFlag(message.voteGranted);
      return;
    case "AppendEntries":
      cursor.putNumber(message.term);
      cursor.putNumber(message.prevLogIndex);
      cursor.putNumber(message.prevLogTerm);
      cursor.putNumber(message.leaderCommit);
      cursor.putNumber(message.round);
      cursor.putChoice(
        (message.isQuiescent ? QUIESCENT : message.isQuiet ? QUIET : 0) | ((message.backoff ?? 0) << BACKOFF_SHIFT),
      );
      return;
    case "AppendEntriesReply":
      cursor.putNumber(message.term);
      cursor.putNumber(message.round);
      cursor.putChoice((message.success ? SUCCESS : 0) | (message.isWaiting ? WAITING : 0));
      cursor.putNumber(message.prevLogIndex);
      cursor.putNumber(message.matchIndex);
      cursor.putNumber(message.conflictIndex);
      cursor.putNumber(message.conflictTerm);
      return;
    case "InstallSnapshot":
      cursor.putNumber(message.term);
      cursor.putNumber(message.round);
      cursor.putNumber(message.lastIncludedIndex);
      cursor.putNumber(message.lastIncludedTerm);
      cursor.putNumber(message.chunk);
      cursor.putNumber(infoBytes(message).byteLength);
      return;
    case "InstallSnapshotReply":
      cursor.putNumber(message.term);
      cursor.putNumber(message.round);
      cursor.putNumber(message.lastIncludedIndex);
      cursor.putNumber(message.nextChunk);
      cursor.putFlag(message.installed);
      return;
    case "ReadIndex":
      cursor.putNumber(message.term);
      cursor.putNumber(message.token);
      return;
    case "ReadIndexReply":
      cursor.putNumber(message.term);
      cursor.putNumber(message.token);
      cursor.putFlag(message.granted);
      cursor.putNumber(message.index);
      return;
    case "TimeoutNow":
      cursor.putNumber(message.term);
      return;
    default:
      throw unknownMessage(message);
  }
}

function unknownMessage(message: never): InvariantError {
  return new InvariantError(`cannot encode the unknown message ${JSON.stringify(message)}`);
}

/** Decodes a frame found by `forEachFrame`. Relies on object literals evaluating their fields in source order. */
export function decodeFrame(bytes: Uint8Array, type: MessageType, start: number, end: number): Message {
  const rest = start + FIXED_BYTES[type];
  cursor.load(bytes, start, rest);
  switch (type) {
    case "PreVote":
      return { type, term: cursor.number(), lastLogIndex: cursor.number(), lastLogTerm: cursor.number() };
    case "RequestVote": {
      const request = { type, term: cursor.number(), lastLogIndex: cursor.number(), lastLogTerm: cursor.number() };
      return cursor.flag() ? { ...request, isTransfer: true } : request;
    }
    case "TimeoutNow":
      return { type, term: cursor.number() };
    case "PreVoteReply":
      return { type, term: cursor.number(), proposedTerm: cursor.number(), voteGranted: cursor.flag() };
    case "RequestVoteReply":
      return { type, term: cursor.number(), voteGranted: cursor.flag() };
    case "AppendEntries": {
      const request = {
        type,
        term: cursor.number(),
        prevLogIndex: cursor.number(),
        prevLogTerm: cursor.number(),
        leaderCommit: cursor.number(),
        round: cursor.number(),
        isQuiet: false,
        batches: parseBatches(bytes, rest, end),
      };
      const bits = cursor.byte();
      const backoff = bits >> BACKOFF_SHIFT;
      const isQuiescent = (bits & QUIESCENT) !== 0;
      request.isQuiet = (bits & QUIET) !== 0;
      if (bits <= QUIET) return request;
      if (isQuiescent && request.isQuiet) throw new InvariantError("a heartbeat is both quiet and quiescent");
      return { ...request, ...(isQuiescent && { isQuiescent }), ...(backoff > 0 && { backoff }) };
    }
    case "AppendEntriesReply": {
      const [term, round, bits] = [cursor.number(), cursor.number(), cursor.byte()];
      if (bits > (SUCCESS | WAITING)) throw new InvariantError(`a reply has the unknown flags ${bits}`);
      const reply = {
        type,
        term,
        round,
        success: (bits & SUCCESS) !== 0,
        prevLogIndex: cursor.number(),
        matchIndex: cursor.number(),
        conflictIndex: cursor.number(),
        conflictTerm: cursor.number(),
      };
      return bits & WAITING ? { ...reply, isWaiting: true } : reply;
    }
    case "InstallSnapshot": {
      const fields = {
        term: cursor.number(),
        round: cursor.number(),
        lastIncludedIndex: cursor.number(),
        lastIncludedTerm: cursor.number(),
        chunk: cursor.number(),
      };
      const dataAt = cursor.number() + rest;
      invariant(
        dataAt >= rest && dataAt <= end,
        () => `the info of a snapshot ends at byte ${dataAt} of a frame that ends at ${end}`,
      );
      return {
        type,
        ...fields,
        info: readInfo(bytes.subarray(rest, dataAt)),
        data: bytes.subarray(dataAt, end),
      };
    }
    case "InstallSnapshotReply":
      return {
        type,
        term: cursor.number(),
        round: cursor.number(),
        lastIncludedIndex: cursor.number(),
        nextChunk: cursor.number(),
        installed: cursor.flag(),
      };
    case "ReadIndex":
      return { type, term: cursor.number(), token: cursor.number() };
    case "ReadIndexReply":
      return {
        type,
        term: cursor.number(),
        token: cursor.number(),
        granted: cursor.flag(),
        index: cursor.number(),
      };
  }
}

function readInfo(bytes: Uint8Array): SnapshotInfo | undefined {
  if (bytes.byteLength === 0) return undefined;
  try {
    return JSON.parse(new TextDecoder().decode(bytes)) as SnapshotInfo;
  } catch (error) {
    throw new InvariantError(`the info of a snapshot is not readable: ${String(error)}`);
  }
}

/** Encodes messages as frames, in a buffer of exactly their size. Batches are copied. */
export function encodeFrames(messages: readonly Message[]): Uint8Array<ArrayBuffer> {
  const bytes = unfilledBytes(framesBytes(messages));
  writeFrames(messages, bytes, 0);
  return bytes;
}

/** The encoded size of messages in bytes. */
export function framesBytes(messages: readonly Message[]): number {
  let byteLength = 0;
  for (const message of messages) byteLength += frameBytes(message);
  return byteLength;
}

/** Encodes messages as frames, starting at offset `at`. */
export function writeFrames(messages: readonly Message[], bytes: Uint8Array, at: number): void {
  let end = at;
  for (const message of messages) {
    cursor.begin(message.type, frameBytes(message));
    writeFields(message);
    end = put(cursor.written, bytes, end);
    if (message.type === "AppendEntries") for (const batch of message.batches) end = put(batch.bytes, bytes, end);
    if (message.type === "InstallSnapshot") end = put(message.data, bytes, put(infoBytes(message), bytes, end));
  }
}

/** Copies part of a frame. @returns the offset after it. */
function put(part: Uint8Array, bytes: Uint8Array, at: number): number {
  copyShared(part, bytes, at);
  return at + part.length;
}

/**
 * Decodes frames. Batches are views of `bytes`, not copies.
 * @throws InvariantError if the bytes are not valid frames.
 */
export function decodeFrames(bytes: Uint8Array): Message[] {
  const messages: Message[] = [];
  forEachFrame(bytes, (type, start, end) => messages.push(decodeFrame(bytes, type, start, end)));
  return messages;
}

/**
 * Calls `visit` for each frame, which lies from `start` up to, but not including, `end`. Reads only the headers.
 * @throws InvariantError if the bytes are not valid frames.
 */
export function forEachFrame(bytes: Uint8Array, visit: (type: MessageType, start: number, end: number) => void): void {
  let start = 0;
  while (start < bytes.byteLength) {
    const remaining = bytes.byteLength - start;
    invariant(remaining >= FRAME_HEADER_BYTES, () => `a frame needs ${FRAME_HEADER_BYTES} bytes, got ${remaining}`);
    const length = getUint32(bytes, start);
    const code = bytes[start + 4] ?? 0;
    const type = TYPES[code];
    invariant(type !== undefined, () => `no message has the type ${code}`);
    const fixed = FIXED_BYTES[type];
    invariant(
      length <= remaining && (length === fixed || (isOpenEnded(type) && length > fixed)),
      () => `a frame of ${length} bytes for ${type}, whose fixed fields take ${fixed}; ${remaining} bytes remain`,
    );
    visit(type, start, start + length);
    start += length;
  }
}
