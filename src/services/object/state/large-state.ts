import { invariant } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { withProperty } from "../../../encoding/values/encoder.ts";
import { Misuse, Refusal } from "../../../encoding/values/refusal.ts";
import { Capture } from "./capture.ts";
import { detach } from "./detach.ts";
import { Field, type Root } from "./fields.ts";
import { Graph, KEY_LENGTH, lengthOf } from "./graph.ts";
import { type Lines, lineOf, REMOVED } from "./lines.ts";
import { Pages } from "./pages.ts";
import { fixedInstance } from "./properties.ts";
import { RowApplier, removalOf } from "./row-applier.ts";
import { type Declaration, type Encoding, NEXT_KEY, Node, type Row, type RowSource } from "./rows.ts";
import {
  checkGrowth,
  READ_ONLY,
  type Rules,
  restoreOrSpoil,
  type Savepoint,
  type State,
  type TouchedRows,
} from "./state.ts";
import { Entry, Table } from "./table.ts";

/** A batch's change to a row. Either text may be a removal. */
interface Change {
  readonly key: string;
  readonly before: string;
  readonly after: string;
}

const NO_CHANGES: readonly Change[] = [];
const NO_ROWS: readonly Row[] = [];

/** Estimates of memory in bytes: for the state, for each field, and for each character of its rows. */
const STATE_BYTES = 2_500;
const FIELD_BYTES = 350;
const BYTES_PER_CHARACTER = 4;

/**
 * The state of a large object: many rows, and an instance whose accessors and collections report which of them a call
 * uses. A call pays only for those. To undo it, the instance is restored row by row, and rebuilt only if that is
 * impossible, as for a value that was frozen.
 *
 * Lists are emptied, not replaced. A new list would live until the next call to this object, which among many objects
 * is long enough for the garbage collector to copy it twice.
 */
export class LargeState implements State {
  #graph: Graph;
  #rules: Rules;
  #capture: Capture;
  readonly #pages = new Pages();
  /** The changes of the open batch up to the last `mark`, in order. A row may occur several times. */
  readonly #marked: Change[] = [];
  /** The rows that have changed since then, with their previous encodings. */
  readonly #dirty: { readonly row: Row; readonly before: Encoding | undefined }[] = [];
  /** During a `track`: the rows that transactions have touched, each with the text that it had at first. */
  #tracked: Map<string, string | undefined> | undefined;
  #sealed: readonly Change[] = NO_CHANGES;
  /** `Graph.nextId` as it is committed, and as the sealed batch has it. */
  #storedNextId = 0;
  #sealedNextId = 0;
  changedLength = 0;
  /** Whether a thrown value still refers to values of the state, which must therefore all be replaced. */
  #isExposed = false;
  isSound = true;

  /** @param instance loses its properties; the fields come from `applyRows` and from transactions. */
  constructor(instance: object, rules: Rules) {
    this.#rules = rules;
    this.#graph = new Graph(instance);
    this.#capture = new Capture(this.#graph, rules.classes);
    if (!this.#root.install([])) throw fixedInstance();
  }

  get instance(): object {
    return this.#root.instance;
  }

  get version(): number | undefined {
    const { stored, version } = this.#root;
    return stored && version;
  }

  get declared(): readonly string[] {
    return this.#root.declared;
  }

  get compatibleSince(): number | undefined {
    return this.#root.compatibleSince;
  }

  get length(): number {
    return this.#graph.length;
  }

  get bytes(): number {
    return STATE_BYTES + this.declared.length * FIELD_BYTES + this.length * BYTES_PER_CHARACTER;
  }

  get blockBytes(): number {
    return this.#graph.blockBytes;
  }

  dropBlocks(): void {
    this.#graph.dropBlocks();
  }

  /** Between transactions: the text of each row, by its key. */
  texts(): Map<string, string> {
    return this.#graph.texts();
  }

  rowAt(key: string): string | undefined {
    return this.#graph.rowAt(key)?.stored?.text;
  }

  entriesOf(table: number): Iterable<readonly [key: string, text: string]> {
    return (this.#graph.nodes.get(table) as Table | undefined)?.texts() ?? [];
  }

  /**
   * Between transactions: begins to track the rows that they touch, until the next `track` or `seal`.
   * @returns a function that gives those rows, whether they have changed or not.
   */
  track(): () => TouchedRows {
    const mark = this.mark();
    const tracked = new Map<string, string | undefined>();
    this.#tracked = tracked;
    return () => {
      const rows = new Map(Array.from(tracked, ([key, text]) => [key, [text, text] as const]));
      const textOf = (text: string) => (text.startsWith(REMOVED) ? undefined : text);
      for (const { key, before, after } of netOf(this.#marked.slice(mark, this.mark())))
        rows.set(key, [textOf(before), textOf(after)]);
      return rows;
    };
  }

  /** Like `transact`, but the object may grow to any length. */
  transactWithoutLimit(work: () => void): void {
    const rules = this.#rules;
    this.#rules = { ...rules, maxLength: Number.POSITIVE_INFINITY };
    try {
      this.transact(work, false);
    } finally {
      this.#rules = rules;
    }
  }

  transact<Result>(work: () => Result, isReadOnly: boolean): Result {
    if (this.#graph.stamps.hasLent) restoreOrSpoil(this, () => this.#rebuild());
    const graph = this.#graph;
    invariant(
      !graph.isOpen && this.isSound,
      () => "a transaction begins within another one, or on an unsound instance",
    );
    graph.isOpen = true;
    let result: Result;
    let encodings: readonly Encoding[];
    try {
      result = work();
      encodings = this.#encodeChecked(isReadOnly);
    } catch (thrown) {
      const error = thrown instanceof Refusal ? thrown.locate(this.#root.values(), "") : thrown;
      graph.stamps.returnBorrowed();
      this.#undo();
      throw error;
    }
    const tracked = this.#tracked;
    if (tracked) for (const { key, stored } of graph.touched) if (!tracked.has(key)) tracked.set(key, stored?.text);
    if (graph.stamps.returnBorrowed() || this.#isExposed) this.#recordAsCopies(encodings);
    else this.#record(encodings);
    return result;
  }

  detach(value: unknown): unknown {
    const graph = this.#graph;
    const objects = () => {
      const touched = graph.touchedObjects();
      return { has: (part: object) => touched.has(part) || graph.nodeOf(part) !== undefined };
    };
    const holder = { instance: this.instance, objects, values: () => graph.root.values() };
    const { thrown, isComplete } = detach(value, holder, this.#rules.classes);
    this.#isExposed ||= !isComplete;
    return thrown;
  }

  /** It also removes unreachable rows. */
  declare(declaration: Declaration): void {
    this.#graph.touch(this.#root);
    this.#root.declare(declaration);
    this.#graph.touchUnreachable();
  }

  /** Between transactions: removes the rows that no field leads to. */
  removeUnreachable(): void {
    this.transact(() => this.#graph.touchUnreachable(), false);
  }

  describeChanges(): string | undefined {
    try {
      const changes = this.#changesOf(this.#encodeTouched(true));
      return changes
        .map(({ key, after }) => lineOf(key, after))
        .sort()
        .join();
    } catch {
      return undefined;
    }
  }

  objects(): ReadonlySet<object> {
    return this.#graph.touchedObjects();
  }

  mayBeShared(value: object): boolean {
    return (this.#graph.nodeOf(value)?.references ?? 0) > 1;
  }

  /** Between transactions: the number of references to a node. */
  referencesTo(id: number): number {
    return this.#graph.nodes.get(id)?.references ?? 0;
  }

  get isChanged(): boolean {
    return this.#dirty.length + this.#marked.length + this.#sealed.length > 0;
  }

  mark(): number {
    if (this.#dirty.length === 0) return this.#marked.length;
    for (const { row, before } of this.#dirty) {
      const after = row.stored;
      row.isDirty = false;
      if (row instanceof Entry) row.table.compact(row);
      if (before?.text !== after?.text) this.#marked.push(changeOf(row, before, after));
    }
    this.#dirty.length = 0;
    return this.#marked.length;
  }

  rewind(savepoint: Savepoint): void {
    const mark = savepoint as number;
    invariant(
      mark <= this.mark(),
      () => `the savepoint ${mark} is beyond the ${this.#marked.length} changes of the batch`,
    );
    this.#move(netOf(this.#marked.splice(mark)), "before");
  }

  seal(): Lines {
    invariant(this.#sealed.length === 0, () => "a batch is sealed before the previous one was kept or rolled back");
    this.#tracked = undefined;
    const mayRepeat = this.#marked.length > 0;
    if (this.mark() === 0) return "";
    const changes = this.#marked.splice(0);
    this.#sealed = mayRepeat ? netOf(changes) : changes;
    let lines = "";
    for (const { key, after } of this.#sealed) lines += this.#pages.write(key, after);
    this.changedLength = 0;
    if (lines === "") return lines;
    this.#sealedNextId = this.#graph.nextId;
    return this.#sealedNextId === this.#storedNextId ? lines : lines + lineOf(NEXT_KEY, String(this.#sealedNextId));
  }

  /** After `seal`, and instead of its lines: those that remove every committed row. */
  removeAll(): Lines {
    const keys = new Set([...this.texts().keys(), ...this.#sealed.map(({ key }) => key), NEXT_KEY]);
    return Array.from(keys, (key) => this.#pages.write(key, REMOVED)).join("");
  }

  keep(): void {
    this.#pages.keep();
    this.#storedNextId = this.#sealedNextId;
    this.#sealed = NO_CHANGES;
  }

  rollBack(): void {
    this.#move(this.#sealed, "before");
    this.#pages.discard();
    this.#sealedNextId = this.#storedNextId;
    this.#sealed = NO_CHANGES;
  }

  show(side: "before" | "after"): void {
    this.#move(this.#sealed, side);
  }

  applyRows(rows: RowSource): void {
    // It stays false if this throws.
    this.isSound = false;
    this.isSound =
      new RowApplier(this.#graph, this.#rules.classes, false).apply(this.#pages.read(rows)) || this.#rebuild();
  }

  close(): void {
    this.#graph.close();
  }

  get #root(): Root {
    return this.#graph.root;
  }

  /** Ends the running transaction, and reverts it. */
  #undo(): void {
    const graph = this.#graph;
    const { touched, accessed, root } = graph;
    graph.isOpen = false;
    this.#inspectTables();
    const holdsObjects = !root.isIntact || touched.some((row) => !(row instanceof Field) || isObject(row.value));
    if (holdsObjects) graph.stamps.notifyLenders(graph.touchedObjects());
    const isTableLocked = accessed.some(({ value }) => !Object.isExtensible(value));
    if (this.#isExposed || isTableLocked) restoreOrSpoil(this, () => this.#rebuild());
    else restoreOrSpoil(this, () => new RowApplier(graph, this.#rules.classes, true).undo(touched) || this.#rebuild());
    this.#isExposed = false;
    this.#untouch();
  }

  #move(changes: readonly Change[], side: "before" | "after"): void {
    invariant(!this.#graph.isOpen, () => "the rows of an object are moved while its method runs");
    if (changes.length === 0) return;
    const rows: RowSource = (visit) => {
      for (const change of changes) visit(change.key, change[side]);
    };
    restoreOrSpoil(
      this,
      () => new RowApplier(this.#graph, this.#rules.classes, side === "before").apply(rows) || this.#rebuild(),
    );
  }

  /**
   * Replaces all values of the instance with new ones, decoded from the texts of the rows.
   * @returns false if the instance itself cannot be changed.
   */
  #rebuild(): boolean {
    const old = this.#graph;
    const texts = old.texts();
    // The dirty rows belong to the old graph.
    this.mark();
    old.close();
    this.#graph = new Graph(old.root.instance);
    this.#graph.nextId = old.nextId;
    this.#capture = new Capture(this.#graph, this.#rules.classes);
    const rows: RowSource = (visit) => {
      for (const [key, text] of texts) visit(key, text);
    };
    return this.#root.install([]) && new RowApplier(this.#graph, this.#rules.classes, false).apply(rows);
  }

  /** The encodings of the rows that the running call has touched and that still exist. No row is modified yet. */
  #encodeChecked(isReadOnly: boolean): readonly Encoding[] {
    const { touched } = this.#graph;
    const encodings = this.#encodeTouched(isReadOnly);
    if (touched.length === 0) return encodings;
    const isAnyRemoved = encodings.length < touched.length;
    if (isReadOnly && (isAnyRemoved || encodings.some(({ row, text }) => text !== row.stored?.text))) {
      throw new Misuse(READ_ONLY);
    }
    this.#checkLength(encodings);
    return encodings;
  }

  /** Ends the running transaction, and adds its changes to the batch. */
  #record(encodings: readonly Encoding[]): void {
    for (const row of this.#removedBy(encodings)) this.#store(row, undefined);
    for (const encoding of encodings) this.#store(encoding.row, encoding);
    this.#graph.isOpen = false;
    this.#untouch();
  }

  /**
   * Like `#record`, for a transaction whose values something else holds too, such as another object that has stored the
   * same module variable. It is undone, and its changes are applied as text.
   */
  #recordAsCopies(encodings: readonly Encoding[]): void {
    const changes = this.#changesOf(encodings);
    this.#undo();
    this.mark();
    for (const change of changes) {
      this.#marked.push(change);
      this.changedLength += change.after.length + KEY_LENGTH;
    }
    this.#move(changes, "after");
  }

  #changesOf(encodings: readonly Encoding[]): Change[] {
    const removed = this.#removedBy(encodings).filter(({ stored }) => stored !== undefined);
    const changed = encodings.filter(({ row, text }) => text !== row.stored?.text);
    return [
      ...removed.map((row) => changeOf(row, row.stored, undefined)),
      ...changed.map((encoding) => changeOf(encoding.row, encoding.row.stored, encoding)),
    ];
  }

  /** The touched rows that have no encoding. */
  #removedBy(encodings: readonly Encoding[]): readonly Row[] {
    const { touched } = this.#graph;
    if (encodings.length === touched.length) return NO_ROWS;
    const alive = new Set(encodings.map(({ row }) => row));
    return touched.filter((row) => !alive.has(row));
  }

  #encodeTouched(isReadOnly: boolean): readonly Encoding[] {
    const graph = this.#graph;
    graph.isOpen = false;
    const { isIntact } = this.#root;
    graph.isOpen = true;
    if (!isIntact) this.#root.reconcile();
    const refusal = this.#inspectTables();
    if (refusal !== undefined) throw refusal;
    return graph.touched.length === 0 ? [] : this.#capture.run(isReadOnly);
  }

  #checkLength(encodings: readonly Encoding[]): void {
    const { length: before, touched } = this.#graph;
    let after = before;
    for (const encoding of encodings) after += lengthOf(encoding);
    for (const row of touched) after -= lengthOf(row.stored);
    checkGrowth(before, after, this.#rules);
  }

  /** Detects changes to the call's tables that bypassed their methods, and reverts them as far as possible. */
  #inspectTables(): Refusal | undefined {
    const { accessed, touched } = this.#graph;
    let refusal: Refusal | undefined;
    for (const table of accessed) refusal = this.#inspect(table) ?? refusal;
    for (const row of touched) if (row instanceof Table) refusal = this.#inspect(row) ?? refusal;
    return refusal;
  }

  #inspect(table: Table): Refusal | undefined {
    const kind = table.isMap ? "Map" : "Set";
    if (table.wasBypassed) {
      this.isSound = false;
      return new Refusal(table.value, `a ${kind} that is changed through ${kind}.prototype`, "call its methods");
    }
    const [name] = table.removeProperties();
    return name === undefined ? undefined : withProperty(table.value, kind, name);
  }

  #store(row: Row, encoding: Encoding | undefined): void {
    const before = row.stored;
    this.#graph.store(row, encoding);
    if (row instanceof Node && encoding === undefined) this.#graph.remove(row);
    if (row instanceof Field) {
      if (encoding === undefined) this.#graph.fields.delete(row.id);
      else if (before === undefined) this.#graph.fields.set(row.id, row);
    }
    if (before?.text === encoding?.text) return;
    this.changedLength += (encoding?.text.length ?? 0) + KEY_LENGTH;
    if (row.isDirty) return;
    row.isDirty = true;
    this.#dirty.push({ row, before });
  }

  #untouch(): void {
    const graph = this.#graph;
    if (graph.accessed.length > 0) graph.accessed = [];
    if (graph.touched.length === 0) return;
    for (const row of graph.touched) {
      row.isTouched = false;
      row.isDeleted = false;
      if (row instanceof Entry && !row.isDirty) row.table.compact(row);
    }
    graph.touched.length = 0;
  }
}

/** @param before and `after` must not both be undefined. */
function changeOf({ key }: Row, before: Encoding | undefined, after: Encoding | undefined): Change {
  const either = (before ?? after) as Encoding;
  return { key, before: before?.text ?? removalOf(either), after: after?.text ?? removalOf(either) };
}

/** One change for each row, from its first text to its last. */
function netOf(changes: readonly Change[]): readonly Change[] {
  if (changes.length < 2) return changes;
  const net = new Map<string, Change>();
  for (const change of changes) {
    const first = net.get(change.key);
    net.set(change.key, first === undefined ? change : { ...change, before: first.before });
  }
  return [...net.values()].filter(({ before, after }) => before !== after);
}
