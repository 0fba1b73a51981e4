import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { Decoder, tagOf } from "../../../encoding/values/decoder.ts";
import { encodePrimitive } from "../../../encoding/values/encoder.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { isImmutable } from "./exact-copy.ts";
import { Field } from "./fields.ts";
import type { Graph } from "./graph.ts";
import { REMOVED } from "./lines.ts";
import {
  type Encoding,
  FIELD_PREFIX,
  INSTANCE_ID,
  NEXT_KEY,
  NO_REFS,
  NODE_PREFIX,
  Node,
  parseEntryKey,
  ROOT_KEY,
  type Row,
  type RowSource,
  type Shape,
} from "./rows.ts";
import { Entry, Table } from "./table.ts";

/**
 * The text that removes a row. For an entry it includes the entry's key, since a table cannot find an entry by its id.
 */
export function removalOf({ row, refs }: Encoding): string {
  if (!(row instanceof Entry)) return REMOVED;
  if (!isObject(row.item)) return REMOVED + JSON.stringify(encodePrimitive(row.item));
  // A key is the entry's first reference, unless it is the instance, which is not a node.
  const [first] = refs;
  return REMOVED + JSON.stringify({ $: "ref", of: first?.value === row.item ? first.id : INSTANCE_ID });
}

/**
 * Updates an instance to match a set of rows. This one operation builds an instance, applies other executors'
 * writes, and undoes calls. Each `RowApplier` is used once.
 */
export class RowApplier {
  readonly #graph: Graph;
  readonly #classes: Classes;
  readonly #decoder: Decoder;
  readonly #isRewind: boolean;
  /** The nodes that the row being decoded refers to. */
  #refs: Node[] = [];
  /** Per table: the id of the last appended entry, and the lowest id among those that are out of order. */
  readonly #lastIds = new Map<Table, number>();
  readonly #misplaced = new Map<Table, number>();
  #isComplete = true;

  /** @param isRewind whether the rows are older than the instance. Entries that come back then belong before others. */
  constructor(graph: Graph, classes: Classes, isRewind: boolean) {
    this.#graph = graph;
    this.#classes = classes;
    this.#isRewind = isRewind;
    this.#decoder = new Decoder(classes, (id) => {
      if (id === INSTANCE_ID) return graph.root.instance;
      const node = this.#node(id);
      this.#refs.push(node);
      return node.value;
    });
  }

  /**
   * Applies rows. Each key must occur only once.
   * @returns false if some object could not be changed in place, in which case the instance must be rebuilt. The rows'
   * texts are updated either way.
   */
  apply(rows: RowSource): boolean {
    const graph = this.#graph;
    const removed = new Set<Node>();
    const written: [Node, string][] = [];
    const removedEntries: [table: number, id: number, key: string][] = [];
    rows((key, text) => {
      const isRemoved = text.startsWith(REMOVED);
      if (key.startsWith(NODE_PREFIX) && key !== NEXT_KEY) {
        const id = Number(key.slice(1));
        const node = graph.nodes.get(id);
        if (!isRemoved) written.push([node ?? this.#allocate(id, JSON.parse(text)), text]);
        else if (node !== undefined) removed.add(node);
      } else if (isRemoved) {
        const ids = parseEntryKey(key);
        if (ids !== undefined) removedEntries.push([...ids, text.slice(1)]);
      }
    });
    // Before any entry is added, which may have the same key.
    for (const [table, id, key] of removedEntries) this.#removeEntry(graph.nodes.get(table), id, key, removed);
    for (const [node, text] of written) this.#writeNode(node, text);
    let shape: string | undefined;
    rows((key, text) => {
      const ids = parseEntryKey(key);
      if (ids !== undefined) {
        if (!text.startsWith(REMOVED)) this.#writeEntry(this.#node(ids[0]) as Table, ids[1], text);
      } else if (key === ROOT_KEY) shape = text;
      else if (key === NEXT_KEY) graph.nextId = Math.max(graph.nextId, Number(text));
      else if (key.startsWith(FIELD_PREFIX)) {
        const id = Number(key.slice(1));
        this.#writeField(graph.fields.get(id) ?? new Field(id), text);
      }
    });
    if (shape !== undefined) this.#writeRoot(shape);
    for (const node of removed) this.#removeNode(node);
    return this.#finish();
  }

  /**
   * Restores the rows that a call has touched to their state before the call.
   * @returns as `apply` does.
   */
  undo(touched: readonly Row[]): boolean {
    const graph = this.#graph;
    for (const row of touched) {
      if (row.stored !== undefined) continue;
      if (row instanceof Node) this.#removeNode(row);
      else if (row instanceof Entry && row.table.stored !== undefined) row.table.remove(row);
    }
    for (const row of touched) {
      const text = row.stored?.text;
      if (text === undefined) continue;
      if (row instanceof Entry) this.#writeEntry(row.table, row.id, text, row);
      else if (row instanceof Node) this.#writeNode(row, text);
      else if (row instanceof Field) this.#writeField(row, text);
    }
    if (graph.root.isTouched || !graph.root.isIntact) this.#writeRoot(graph.root.stored?.text ?? REMOVED);
    return this.#finish();
  }

  #finish(): boolean {
    for (const [table, first] of this.#misplaced) table.reorder(first);
    return this.#isComplete;
  }

  #node(id: number): Node {
    const node = this.#graph.nodes.get(id);
    if (node === undefined) throw new Error(`the stored object refers to ${NODE_PREFIX}${id}, which is missing`);
    return node;
  }

  #allocate(id: number, json: Json): Node {
    const { $: kind, of } = tagOf(json);
    const node =
      kind === "table"
        ? new Table(this.#graph, id, of === "Map" ? new Map() : new Set())
        : new Node(id, this.#decoder.allocate(json));
    this.#graph.add(node);
    return node;
  }

  #removeNode(node: Node): void {
    this.#graph.store(node, undefined);
    this.#graph.remove(node);
  }

  /** Parses a row's text, lets `decode` use it, and stores the row with the references that it has followed. */
  #write(row: Row, text: string, decode: (json: Json) => void): void {
    const json: Json = JSON.parse(text);
    // `text` may be a slice of a whole commit, which it would keep in memory.
    const own = row.stored?.text === text ? row.stored.text : JSON.stringify(json);
    this.#refs = [];
    decode(json);
    this.#graph.store(row, { row, text: own, refs: this.#refs.length > 0 ? this.#refs : NO_REFS });
  }

  #writeNode(node: Node, text: string): void {
    const { value, stored } = node;
    if (stored?.text === text && isImmutable(value, this.#classes) && tagOf(JSON.parse(text)).lock === "freeze") return;
    this.#write(node, text, (json) => {
      if (!(node instanceof Table) && !this.#decoder.refill(value, json)) this.#isComplete = false;
    });
  }

  #writeField(field: Field, text: string): void {
    if (text.startsWith(REMOVED)) {
      this.#graph.store(field, undefined);
      this.#graph.fields.delete(field.id);
      return;
    }
    this.#graph.fields.set(field.id, field);
    this.#write(field, text, (json) => {
      field.value = this.#decoder.decode(json);
    });
  }

  #writeRoot(text: string): void {
    const { root, fields } = this.#graph;
    const isRemoved = text.startsWith(REMOVED);
    const shape: Shape = isRemoved ? { version: 0, fields: [], declared: [] } : JSON.parse(text);
    this.#graph.store(root, isRemoved ? undefined : { row: root, text: JSON.stringify(shape), refs: NO_REFS });
    root.declare(shape);
    if (!root.install(shape.fields.map(([name, id]) => [name, fields.get(id) as Field]))) this.#isComplete = false;
  }

  #writeEntry(table: Table, id: number, text: string, known?: Entry): void {
    const json: Json[] = JSON.parse(text);
    const own = json.some(isObject) ? JSON.stringify(json) : text;
    this.#refs = [];
    const [item, value] = this.#decoder.decode(json) as unknown[];
    const entry = known ?? table.entryOf(item) ?? new Entry(table, id, item);
    this.#graph.store(entry, { row: entry, text: own, refs: this.#refs.length > 0 ? this.#refs : NO_REFS });
    const isAppended = table.put(entry, value);
    table.compact(entry);
    if (!isAppended) return;
    if (!this.#isRewind && id > (this.#lastIds.get(table) ?? 0)) this.#lastIds.set(table, id);
    else this.#misplaced.set(table, Math.min(id, this.#misplaced.get(table) ?? id));
  }

  /** The entry, its key or its table may be unknown here: they were added and removed within the rows. */
  #removeEntry(table: Node | undefined, id: number, key: string, removed: ReadonlySet<Node>): void {
    if (!(table instanceof Table)) return;
    const json: Json = JSON.parse(key);
    const isRef = isObject(json) && tagOf(json).$ === "ref";
    if (isRef && tagOf(json).of !== INSTANCE_ID && !this.#graph.nodes.has(tagOf(json).of as number)) return;
    const entry = table.entryOf(this.#decoder.decode(json));
    if (entry?.id !== id) return;
    this.#graph.store(entry, undefined);
    // A collection that leaves the state keeps its contents, since a module variable may hold it too.
    if (!removed.has(table)) table.remove(entry);
  }
}
