import { types } from "node:util";
import { append } from "../../../base/group.ts";
import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { Encoder } from "../../../encoding/values/encoder.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { Refusal } from "../../../encoding/values/refusal.ts";
import { BlockEncoder, type BlockStamp, type EncodingInBlocks, type Pass } from "./blocks.ts";
import { isImmutable, refuseOverlap } from "./exact-copy.ts";
import { Field } from "./fields.ts";
import type { Graph } from "./graph.ts";
import { type Encoding, INSTANCE_ID, NO_REFS, Node, type Row, tableText } from "./rows.ts";
import type { Stamp } from "./stamp.ts";
import { type Collection, Entry, Table } from "./table.ts";
import { observerOf } from "./tracked-collection.ts";

/** A Map or a Set becomes a table if it is the value of a field, or has at least this many entries. */
const TABLE_SIZE = 128;

/** An encoding in progress. */
interface Draft extends EncodingInBlocks, Stamp {
  readonly pass: number;
  text: string;
  refs: readonly Node[];
}

/**
 * Encodes the current content of the rows that a call has touched. A pass starts from the touched rows that are
 * certainly alive, and follows references. An object that it encounters twice becomes a node, and the pass is repeated.
 * Touched rows that the last pass did not reach no longer exist.
 */
export class Capture extends Encoder {
  readonly #graph: Graph;
  readonly #classes: Classes;
  #pass = 0;
  /** The rows that this pass has reached, in order. */
  readonly #drafts: Draft[] = [];
  #draft: Draft | undefined;
  /** Undefined until a long container is found in that row. */
  #long: BlockEncoder | undefined;
  /** Within a block, the stamp that objects get instead of the draft. */
  #blockStamp: BlockStamp | undefined;
  /** For each touched node, the number of references from touched rows before the call. Reached nodes are removed. */
  readonly #unreached = new Map<Node, number>();
  /** The touched entries of tables that are not reached yet. */
  readonly #waiting = new Map<Table, Entry[]>();
  #views: NodeJS.TypedArray[] = [];
  #mustRepeat = false;
  #isReadOnly = false;

  constructor(graph: Graph, classes: Classes) {
    super(classes, true);
    this.#graph = graph;
    this.#classes = classes;
  }

  /**
   * @param isReadOnly whether to leave the division into rows as it is, as far as possible.
   * @returns the encodings of the touched rows that still exist.
   * @throws Refusal
   */
  run(isReadOnly: boolean): readonly Encoding[] {
    this.#isReadOnly = isReadOnly;
    do {
      this.#begin();
      for (let at = 0; at < this.#drafts.length; at++) this.#encodeRow(this.#drafts[at] as Draft);
      if (this.#unreached.size > 0 && !this.#mustRepeat) this.#dropTables();
    } while (this.#mustRepeat);
    refuseOverlap(this.#views);
    return this.#drafts.splice(0);
  }

  #begin(): void {
    this.#pass++;
    if (this.#drafts.length > 0) this.#drafts.length = 0;
    this.#mustRepeat = false;
    const unreached = this.#unreached;
    if (unreached.size > 0) unreached.clear();
    if (this.#waiting.size > 0) this.#waiting.clear();
    if (this.#views.length > 0) this.#views = [];
    for (const row of this.#graph.touched) {
      for (const node of row.stored?.refs ?? NO_REFS) unreached.set(node, (unreached.get(node) ?? 0) + 1);
      if (row instanceof Node) unreached.set(row, unreached.get(row) ?? 0);
      else if (row.isDeleted) continue;
      else if (row instanceof Entry && row.table.isTouched) append(this.#waiting, row.table, row);
      else this.#enqueue(row);
    }
    // A row that was not touched still refers to these.
    if (unreached.size > 0) for (const [node, touched] of unreached) if (node.references > touched) this.#reach(node);
  }

  #enqueue(row: Row): void {
    const owner = this.#graph.stamps;
    this.#drafts.push({ row, text: "", refs: NO_REFS, blocks: undefined, owner, pass: this.#pass });
  }

  #reach(node: Node): void {
    if (!this.#unreached.delete(node)) return;
    this.#enqueue(node);
    if (node instanceof Table) for (const entry of this.#waiting.get(node) ?? []) this.#enqueue(entry);
  }

  /** A table's entries are dropped with it, and possibly the nodes that they refer to. */
  #dropTables(): void {
    const { length } = this.#graph.touched;
    for (const node of this.#unreached.keys()) if (node instanceof Table) this.#graph.touchEntries(node);
    this.#mustRepeat = this.#graph.touched.length > length;
  }

  #encodeRow(draft: Draft): void {
    const { row } = draft;
    this.#draft = draft;
    this.#long = undefined;
    this.#blockStamp = undefined;
    if (row instanceof Entry) {
      draft.text = this.#entryText(row);
    } else if (row instanceof Field) {
      draft.text = this.#stringify(this.encode(row.value, 0, canBeTable(row.value)));
    } else if (row instanceof Table) {
      draft.text = tableText(row.isMap ? "Map" : "Set");
    } else if (row instanceof Node) {
      // A frozen object cannot be given new children by an undo, so they are changed in place.
      draft.text = this.#stringify(this.encodeBody(row.value, 0, !Object.isExtensible(row.value)));
    } else {
      draft.text = JSON.stringify(this.#graph.root.shape);
    }
  }

  #stringify(json: Json): string {
    const long = this.#long;
    this.#long = undefined;
    return long ? long.stringify(json) : JSON.stringify(json);
  }

  protected override encodeLong(
    keys: readonly string[] | undefined,
    values: readonly unknown[],
    depth: number,
  ): object {
    const draft = this.#draft as Draft;
    this.#long ??= new BlockEncoder(this.#passOver(draft));
    draft.blocks = this.#long.blocks;
    return this.#long.encode({ keys, values, depth });
  }

  #passOver(encoding: Draft): Pass {
    const [graph, classes] = [this.#graph, this.#classes];
    return {
      number: this.#pass,
      stamps: graph.stamps,
      encoding,
      encode: (values, depth, stamp) => {
        const outer = this.#blockStamp;
        this.#blockStamp = stamp;
        const encoded = values.map((value) => this.encode(value, depth));
        this.#blockStamp = outer;
        return encoded;
      },
      isInPlace: (value) =>
        value !== graph.root.instance && !graph.nodeOf(value) && !(classes.hasCodecs && classes.codecOf(value, false)),
    };
  }

  #entryText(entry: Entry): string {
    const { table, item } = entry;
    const value = table.valueAt(item);
    if (!isObject(item) && !isObject(value)) return entry.textWith(value);
    // An object as a key keeps its identity when the entry is decoded again.
    const key = this.encode(item, 0, true);
    return this.#stringify(table.isMap ? [key, this.encode(value)] : [key]);
  }

  protected link(value: object, isForced: boolean): number | undefined {
    const graph = this.#graph;
    if (value === graph.root.instance) return INSTANCE_ID;
    const draft = this.#draft as Draft;
    let node = graph.nodeOf(value);
    if (node === undefined) {
      const stamp = this.#blockStamp ?? draft;
      const before = graph.stamps.set(value, stamp, isImmutable(value, this.#classes)) as
        | Draft
        | BlockStamp
        | undefined;
      const holder = before && "encoding" in before ? leaveBlock(before) : before;
      const isShared = before?.pass === this.#pass;
      // The call got the object from outside the state, such as a module-level constant, and another row holds it too.
      if (holder !== undefined && holder.row.stored === holder) this.#include(holder.row);
      if (!isShared && !isForced && !this.#isLarge(value)) return undefined;
      this.#mustRepeat ||= isShared;
      node = this.#promote(value);
      // A shared object was encoded in place already. Its children would seem shared too if this pass reached it again.
      if (!isShared) this.#unreached.set(node, 0);
    }
    if (!(node instanceof Table)) this.#include(node);
    this.#reach(node);
    if (draft.refs === NO_REFS) draft.refs = [node];
    else (draft.refs as Node[]).push(node);
    return node.id;
  }

  protected override onBytes(view: NodeJS.TypedArray): void {
    this.#views.push(view);
  }

  #include(row: Row): void {
    if (row.isTouched) return;
    this.#graph.touch(row);
    this.#mustRepeat = true;
  }

  #isLarge(value: object): boolean {
    const isCollection = value instanceof Map || value instanceof Set;
    return isCollection && !this.#isReadOnly && value.size >= TABLE_SIZE && canBeTable(value);
  }

  #promote(value: object): Node {
    const graph = this.#graph;
    if (observerOf(value) !== undefined) throw new Refusal(value, "a collection of another replicated object");
    const node = canBeTable(value) ? new Table(graph, graph.newId(), value) : new Node(graph.newId(), value);
    graph.add(node);
    graph.touch(node);
    if (node instanceof Table) {
      const { length } = graph.touched;
      graph.touchEntries(node);
      this.#waiting.set(node, graph.touched.slice(length) as Entry[]);
    }
    return node;
  }
}

/** Records that an object has lost the stamp of its block. @returns the encoding that it was a part of. */
function leaveBlock(stamp: BlockStamp): Encoding {
  stamp.isIntact = false;
  return stamp.encoding;
}

/** Whether this is a plain Map or Set, from any realm. */
function canBeTable(value: unknown): value is Collection {
  const kind = types.isMap(value) ? "Map" : types.isSet(value) ? "Set" : undefined;
  if (kind === undefined || !Object.isExtensible(value) || Object.keys(value as object).length > 0) return false;
  // Only `Object.prototype` comes after the prototype of a Map or a Set itself.
  const prototype = Object.getPrototypeOf(value);
  const parent = prototype && Object.getPrototypeOf(prototype);
  return parent !== null && Object.hasOwn(prototype, Symbol.toStringTag) && Object.getPrototypeOf(parent) === null;
}
