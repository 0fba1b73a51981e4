import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import { primitiveText } from "../../../encoding/values/encoder.ts";
import { entryKey, NO_REFS, Node, Row, type Tracker } from "./rows.ts";
import { intercept, type Observer, stopIntercepting } from "./tracked-collection.ts";

export type Collection = Map<unknown, unknown> | Set<unknown>;

export class Entry extends Row {
  readonly table: Table;
  readonly id: number;
  /** The key in a Map, or the item in a Set. */
  readonly item: unknown;
  #itemText: string | undefined;

  constructor(table: Table, id: number, item: unknown) {
    super();
    this.table = table;
    this.id = id;
    this.item = item;
  }

  get key(): string {
    return entryKey(this.table.id, this.id);
  }

  /** Its text, if neither its key nor this value is an object. */
  textWith(value: unknown): string {
    this.#itemText ??= primitiveText(this.item);
    return this.table.isMap ? `[${this.#itemText},${primitiveText(value)}]` : `[${this.#itemText}]`;
  }
}

/**
 * A Map or a Set whose entries are rows, so that a call pays only for those it reaches. The collection is a real one
 * with all its entries in it; only its methods are intercepted.
 */
export class Table extends Node implements Observer {
  declare readonly value: Collection;
  readonly isMap: boolean;
  readonly #tracker: Tracker;
  /** Has the keys of the collection. To save memory, an entry without objects is only its id between batches. */
  readonly #entries = new Map<unknown, Entry | number>();

  constructor(tracker: Tracker, id: number, collection: Collection) {
    super(id, collection);
    this.isMap = types.isMap(collection);
    this.#tracker = tracker;
    intercept(collection, this);
  }

  /** Whether entries were added or deleted without the collection's own methods. */
  get wasBypassed(): boolean {
    return this.value.size !== this.#entries.size;
  }

  /** Deletes the properties that a call has given the collection, as by `map[key] = value`. @returns their names. */
  removeProperties(): readonly string[] {
    const names = Object.keys(this.value);
    for (const name of names) Reflect.deleteProperty(this.value, name);
    return names;
  }

  /** The keys, without touching anything. */
  items(): Iterable<unknown> {
    return this.isMap ? Map.prototype.keys.call(this.value) : Set.prototype.values.call(this.value);
  }

  /** The value of a key in a Map, without touching it. */
  valueAt(item: unknown): unknown {
    return this.isMap ? Map.prototype.get.call(this.value, item) : undefined;
  }

  onAccess(): void {
    this.#tracker.access(this);
  }

  onRead(item: unknown): void {
    const entry = this.#entries.get(item);
    if (typeof entry === "object" && this.#tracker.isOpen) this.#tracker.touch(entry);
  }

  onWrite(item: unknown): void {
    const known = this.entryOf(item);
    const entry = known ?? new Entry(this, this.#tracker.newId(), item === 0 ? 0 : item);
    this.#tracker.touch(entry);
    if (known === undefined) this.#entries.set(item, entry);
  }

  onDelete(item: unknown): void {
    const entry = this.entryOf(item);
    if (entry === undefined) return;
    this.#tracker.touch(entry);
    entry.isDeleted = true;
    this.#entries.delete(item);
  }

  /** The entry with this key, as a row. */
  entryOf(item: unknown): Entry | undefined {
    const known = this.#entries.get(item);
    if (typeof known !== "number") return known;
    const entry = new Entry(this, known, item === 0 ? 0 : item);
    entry.stored = { row: entry, text: entry.textWith(this.valueAt(item)), refs: NO_REFS };
    this.#entries.set(item, entry);
    return entry;
  }

  /** All entries, as rows. */
  *entries(): Generator<Entry> {
    for (const item of this.#entries.keys()) yield this.entryOf(item) as Entry;
  }

  /** The keys and stored texts of the entries. Unlike `entries`, it leaves them compact. */
  *texts(): Generator<readonly [key: string, text: string]> {
    for (const [item, known] of this.#entries) {
      const entry = typeof known === "number" ? new Entry(this, known, item) : known;
      const text = entry === known ? entry.stored?.text : entry.textWith(this.valueAt(item));
      if (text !== undefined) yield [entry.key, text];
    }
  }

  /** The entries that are kept as rows, among them all that hold objects. */
  *rows(): Generator<Entry> {
    for (const entry of this.#entries.values()) if (typeof entry === "object") yield entry;
  }

  /** Keeps only the id of an entry, if it holds no object. */
  compact(entry: Entry): void {
    const { item } = entry;
    if (entry.isDirty || entry.stored === undefined || isObject(item) || isObject(this.valueAt(item))) return;
    this.#entries.set(item, entry.id);
  }

  /** Adds or replaces an entry from outside a call. @returns whether it was added at the end. */
  put(entry: Entry, value: unknown): boolean {
    const { size } = this.value;
    if (this.isMap) Map.prototype.set.call(this.value, entry.item, value);
    else Set.prototype.add.call(this.value, entry.item);
    this.#entries.set(entry.item, entry);
    return this.value.size > size;
  }

  /** Removes an entry from outside a call, unless another one has its key by now. */
  remove(entry: Entry): void {
    if (this.#entries.get(entry.item) !== entry) return;
    this.#entries.delete(entry.item);
    (this.isMap ? Map : Set).prototype.delete.call(this.value, entry.item);
  }

  /** Restores the insertion order of the entries from the id `first` on. A collection can only append, so it moves them all. */
  reorder(first: number): void {
    const moved: { readonly id: number; readonly item: unknown }[] = [];
    for (const [item, entry] of this.#entries) {
      const id = typeof entry === "number" ? entry : entry.id;
      if (id >= first) moved.push({ id, item });
    }
    for (const { item } of moved.sort((one, other) => one.id - other.id)) {
      const value = this.valueAt(item);
      (this.isMap ? Map : Set).prototype.delete.call(this.value, item);
      if (this.isMap) Map.prototype.set.call(this.value, item, value);
      else Set.prototype.add.call(this.value, item);
    }
  }

  /** Makes the collection an ordinary one again. */
  release(): void {
    stopIntercepting(this.value);
  }
}
