import { invariant } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { Misuse } from "../../../encoding/values/refusal.ts";
import { blockBytesOf, type EncodingInBlocks } from "./blocks.ts";
import { objectsIn } from "./detach.ts";
import { Field, Root } from "./fields.ts";
import {
  type Encoding,
  FIELD_PREFIX,
  INSTANCE_ID,
  NO_REFS,
  NODE_PREFIX,
  Node,
  ROOT_KEY,
  type Row,
  type Tracker,
} from "./rows.ts";
import { Stamps } from "./stamp.ts";
import { AFTER_RETURN } from "./state.ts";
import { Entry, Table } from "./table.ts";

/** About how many characters the key of a row takes. */
export const KEY_LENGTH = 16;

/** A row's contribution to the size of its object, in characters. */
export function lengthOf(encoding: Encoding | undefined): number {
  return encoding === undefined ? 0 : encoding.text.length + KEY_LENGTH;
}

/** The rows of one instance, and which of them the running call has touched. */
export class Graph implements Tracker {
  readonly root: Root;
  readonly fields = new Map<number, Field>();
  readonly nodes = new Map<number, Node>();
  readonly stamps = new Stamps();
  readonly #byValue = new Map<object, Node>();
  /**
   * Invariant: if it contains a row, it contains all nodes that the row refers to, since the call can reach those too.
   */
  readonly touched: Row[] = [];
  /** The tables that the running call has read from fields. */
  accessed: Table[] = [];
  isOpen = false;
  nextId = INSTANCE_ID + 1;
  /** The total {@link lengthOf} of the stored rows. */
  length = 0;
  /** The memory of their blocks, in bytes. */
  blockBytes = 0;
  /** The stored encodings that have blocks. */
  #inBlocks: Set<EncodingInBlocks> | undefined;

  constructor(instance: object) {
    this.root = new Root(this, instance);
  }

  newId(): number {
    return this.nextId++;
  }

  /** Replaces the encoding of a row. */
  store(row: Row, encoding: Encoding | undefined): void {
    this.length += lengthOf(encoding) - lengthOf(row.stored);
    if (row.stored && this.#inBlocks?.delete(row.stored)) this.blockBytes -= blockBytesOf(row.stored);
    const blockBytes = blockBytesOf(encoding);
    if (encoding && blockBytes > 0) {
      this.#inBlocks ??= new Set();
      this.#inBlocks.add(encoding);
      this.blockBytes += blockBytes;
    }
    row.store(encoding);
    invariant(this.length >= 0, () => `the rows have ${this.length} characters after ${row.key} was stored`);
  }

  /** Frees the blocks of all rows. */
  dropBlocks(): void {
    for (const encoding of this.#inBlocks ?? []) encoding.blocks = undefined;
    this.#inBlocks = undefined;
    this.blockBytes = 0;
  }

  touch(row: Row): void {
    if (!this.isOpen) throw new Misuse(`the state of a replicated object ${AFTER_RETURN}`);
    if (row.isTouched) return;
    const { touched } = this;
    row.isTouched = true;
    // Not recursive: a chain of nodes may be of any length.
    for (let at = touched.push(row) - 1; at < touched.length; at++) {
      for (const node of touched[at]?.stored?.refs ?? NO_REFS) {
        if (node.isTouched) continue;
        node.isTouched = true;
        touched.push(node);
      }
    }
  }

  access(table: Table): void {
    if (!this.accessed.includes(table)) this.accessed.push(table);
  }

  /** Touches all entries of a table. */
  touchEntries(table: Table): void {
    for (const item of table.items()) table.onWrite(item);
  }

  /**
   * Touches the nodes that are unreachable from any field, so that the next capture removes them. Reference counting
   * misses only those in a cycle through a table entry, since a call does not touch all entries.
   */
  touchUnreachable(): void {
    const reached = new Set<Row>(this.fields.values());
    for (const row of reached) {
      for (const node of row.stored?.refs ?? NO_REFS) reached.add(node);
      if (row instanceof Table) for (const entry of row.rows()) if (entry.stored?.refs.length) reached.add(entry);
    }
    for (const node of this.nodes.values()) {
      if (reached.has(node)) continue;
      this.touch(node);
      if (node instanceof Table) this.touchEntries(node);
    }
  }

  /** The root, a field or a node. */
  rowAt(key: string): Row | undefined {
    if (key === ROOT_KEY) return this.root;
    if (key.startsWith(FIELD_PREFIX)) return this.fields.get(Number(key.slice(FIELD_PREFIX.length)));
    return key.startsWith(NODE_PREFIX) ? this.nodes.get(Number(key.slice(NODE_PREFIX.length))) : undefined;
  }

  /** The stored text of each row, by its key. What the running call has changed is not in it. */
  texts(): Map<string, string> {
    const texts = new Map<string, string>();
    const add = ({ key, stored }: Row) => stored && texts.set(key, stored.text);
    add(this.root);
    for (const field of this.fields.values()) add(field);
    for (const node of this.nodes.values()) {
      add(node);
      if (node instanceof Table) for (const entry of node.entries()) add(entry);
    }
    // A table no longer holds the entries that the call has deleted.
    for (const row of this.touched) if (row.isDeleted) add(row);
    return texts;
  }

  /** The objects in the rows that the running call has touched. It cannot have obtained any others of the state. */
  touchedObjects(): ReadonlySet<object> {
    const { instance } = this.root;
    const found = new Set<object>(objectsIn(instance));
    for (const row of this.touched) {
      const values =
        row instanceof Entry
          ? [row.item, row.table.valueAt(row.item)]
          : row instanceof Field || row instanceof Node
            ? [row.value]
            : [];
      for (const value of values) if (isObject(value)) found.add(value);
    }
    for (const holder of found) {
      if (holder === instance || this.nodeOf(holder) instanceof Table) continue;
      for (const child of objectsIn(holder)) found.add(child);
    }
    return found;
  }

  /** Stops tracking collections, which a module-level variable may still hold. */
  close(): void {
    for (const node of this.nodes.values()) if (node instanceof Table) node.release();
  }

  nodeOf(value: object): Node | undefined {
    return this.#byValue.get(value);
  }

  add(node: Node): void {
    this.nodes.set(node.id, node);
    this.#byValue.set(node.value, node);
  }

  remove(node: Node): void {
    this.nodes.delete(node.id);
    this.#byValue.delete(node.value);
    if (node instanceof Table) node.release();
  }
}
