// Nothing reports which members of a long array or plain object a call has changed, so all are inspected after the call.
// But comparing them with an imprint costs far less than encoding them. So the members are encoded in blocks, and the
// encoding of a row keeps the text and the imprint of each block for the next one.
//
// A block is checked before every use, so neither an undo nor another executor's commit has to reach it. It is invalid if
// the members, keys or depth are others, if anything differs from the imprint, or if one of its objects has been stamped
// anew, which precedes its being moved or shared.

import { randomUUID } from "node:crypto";
import type { Json } from "../../../encoding/values/format.ts";
import { type Imprint, imprintOf, isUnchanged } from "./imprint.ts";
import type { Encoding } from "./rows.ts";
import type { Stamp, Stamps } from "./stamp.ts";

/** How many members a new block has. Half as many more or fewer let it end where an old one begins. */
const BLOCK_SIZE = 64;

/** Estimates of memory in bytes: for a block, and for each item of its lists. */
const BLOCK_BYTES = 200;
const ITEM_BYTES = 8;

/** Stands for a finished text within JSON. It is random so that no string of the user equals it, and it is never stored. */
const MARK = randomUUID();

/** The members of a long container, or consecutive ones. */
interface Members {
  /** Undefined in an array. */
  readonly keys: readonly string[] | undefined;
  readonly values: readonly unknown[];
  readonly depth: number;
}

interface Block extends Members {
  readonly imprint: Imprint;
  readonly stamp: BlockStamp;
  /** Without the brackets or braces. */
  readonly text: string;
}

/** The stamp that the objects of one block share, so that a pass visits them all by changing it. */
export interface BlockStamp extends Stamp {
  pass: number;
  /** The encoding that the block became a part of in that pass. */
  encoding: Encoding;
  /** Whether all its objects still carry it. */
  isIntact: boolean;
}

/** What a {@link BlockEncoder} needs of the pass that is running. */
export interface Pass {
  readonly number: number;
  readonly stamps: Stamps;
  /** That of the row. */
  readonly encoding: Encoding;
  encode(values: readonly unknown[], depth: number, stamp: BlockStamp): Json[];
  /** Whether an object is encoded in place and without a codec, as far as the pass knows. */
  isInPlace(value: object): boolean;
}

/** An encoding that a call has made. One that was read from the store has no blocks. */
export interface EncodingInBlocks extends Encoding {
  blocks?: readonly Block[] | undefined;
}

/** An estimate of the memory that the blocks of an encoding take, in bytes. */
export function blockBytesOf(encoding: EncodingInBlocks | undefined): number {
  let bytes = 0;
  if (encoding?.blocks === undefined) return bytes;
  for (const { keys, values, imprint, text } of encoding.blocks) {
    bytes += BLOCK_BYTES + ((keys?.length ?? 0) + values.length + imprint.length) * ITEM_BYTES + text.length;
  }
  return bytes;
}

/** Encodes the long containers of one row, once. */
export class BlockEncoder {
  /** The blocks for the row's next encoding. */
  readonly blocks: Block[] = [];
  readonly #pass: Pass;
  readonly #old: readonly Block[];
  /** The positions of the old blocks, by {@link headOf} their first member. */
  readonly #heads: ReadonlyMap<unknown, number>;
  /** The position of the old block that is expected next. Heads that are primitives may repeat. */
  #expected = 0;
  /** The texts for the marks that `JSON.stringify` has written, in order. */
  readonly #marked: string[] = [];

  constructor(pass: Pass) {
    const stored: EncodingInBlocks | undefined = pass.encoding.row.stored;
    const old = stored?.blocks ?? [];
    this.#pass = pass;
    this.#old = old;
    this.#heads = new Map(old.map((block, at) => [headOf(block, 0), at]));
  }

  /** @returns JSON that only `stringify` understands. @throws Refusal */
  encode(members: Members): object {
    const texts = [members.keys ? "{" : "["];
    const isReplaced = this.#old.length > 0 && !members.values.some((_, at) => this.#heads.has(headOf(members, at)));
    const middle = members.values.length >> 1;
    for (let start = 0; start < members.values.length;) {
      const old = this.#oldAt(members, start);
      const isValid = old !== undefined && this.#reuse(old);
      const end = old ? start + old.values.length : this.#endOfNew(members, start);
      // Members that have just changed may do so in every call, and their imprint would then be wasted. The same holds
      // if a call has replaced them all, as `map` does. Only the middle block is then kept, to show if they stay.
      const mayStay = !isReplaced || (start <= middle && middle < end);
      texts.push(isValid ? old.text : this.#encodeNew(members, start, end, mayStay, old === undefined), ",");
      start = end;
    }
    texts[texts.length - 1] = members.keys ? "}" : "]";
    const toJSON = () => {
      this.#marked.push(texts.join(""));
      return MARK;
    };
    return { toJSON };
  }

  /** `JSON.stringify` for JSON that may contain results of `encode`. */
  stringify(json: Json): string {
    const text = JSON.stringify(json);
    if (this.#marked.length === 0) return text;
    const texts = this.#marked.splice(0);
    return text.split(`"${MARK}"`).reduce((whole, rest, at) => whole + texts[at - 1] + rest);
  }

  /** The old block of the members that begin here. */
  #oldAt(members: Members, start: number): Block | undefined {
    const head = headOf(members, start);
    const expected = this.#old[this.#expected];
    const position = expected && headOf(expected, 0) === head ? this.#expected : this.#heads.get(head);
    if (position === undefined) return undefined;
    this.#expected = position + 1;
    const block = this.#old[position] as Block;
    return occursAt(block, members, start) ? block : undefined;
  }

  /** Does what encoding its members would. @returns false, and does nothing, if the block is invalid. */
  #reuse(block: Block): boolean {
    const { stamp } = block;
    const { number, encoding } = this.#pass;
    if (!stamp.isIntact || stamp.pass === number || !isUnchanged(block.imprint)) return false;
    stamp.pass = number;
    stamp.encoding = encoding;
    this.blocks.push(block);
    return true;
  }

  #endOfNew(members: Members, start: number): number {
    const { length } = members.values;
    const limit = Math.min(length, start + 1.5 * BLOCK_SIZE);
    for (let end = start + BLOCK_SIZE / 2; end < limit; end++) if (this.#heads.has(headOf(members, end))) return end;
    return Math.min(length, start + BLOCK_SIZE);
  }

  #encodeNew(members: Members, start: number, end: number, mayStay: boolean, isNew: boolean): string {
    const pass = this.#pass;
    const { depth } = members;
    const keys = members.keys?.slice(start, end);
    const values = members.values.slice(start, end);
    const stamp = { owner: pass.stamps, pass: pass.number, encoding: pass.encoding, isIntact: true };
    const encoded = pass.encode(values, depth, stamp);
    const text = this.stringify(keys ? recordOf(keys, encoded) : encoded).slice(1, -1);
    // If a short end were kept, each added member would become a block.
    if (!mayStay || !isNew || values.length < BLOCK_SIZE / 2) return text;
    const imprint = imprintOf(values, pass.isInPlace);
    if (imprint !== undefined) this.blocks.push({ keys, values, depth, imprint, stamp, text });
    return text;
  }
}

/** What identifies a member when others are added or removed before it. */
function headOf({ keys, values }: Members, at: number): unknown {
  return (keys ?? values)[at];
}

function occursAt(block: Block, { keys, values, depth }: Members, start: number): boolean {
  if (block.depth !== depth || start + block.values.length > values.length) return false;
  for (let at = 0; at < block.values.length; at++) {
    if (!Object.is(block.values[at], values[start + at]) || block.keys?.[at] !== keys?.[start + at]) return false;
  }
  return true;
}

/** It has no prototype, so any key is an ordinary one. */
function recordOf(keys: readonly string[], values: readonly Json[]): object {
  const record: Record<string, Json> = Object.create(null);
  for (const [at, key] of keys.entries()) record[key] = values[at];
  return record;
}
