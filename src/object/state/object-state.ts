import { RaftError } from "../../base/errors.ts";
import { type Lines, lineOf } from "../store/protocol.ts";
import type { Classes } from "../values/classes.ts";
import { Misuse, Refusal } from "../values/refusal.ts";
import { Capture } from "./capture.ts";
import { Field, type Root } from "./fields.ts";
import { Graph, lengthOf } from "./graph.ts";
import { Pages } from "./pages.ts";
import { Patch, removalOf } from "./patch.ts";
import { type Encoding, NEXT_KEY, Node, type Row, type RowSource } from "./rows.ts";
import { Entry, Table } from "./table.ts";

export const READ_ONLY = "a method that is listed in `reads` must not change the state";

/** A batch's change to a row. Either text may be a removal. */
interface Change {
  readonly key: string;
  readonly before: string;
  readonly after: string;
}

const NO_CHANGES: readonly Change[] = [];

/**
 * An instance of the user's class, and the rows that it is stored as.
 *
 * Calls run in transactions, and the transactions since the last `seal` form a batch. A sealed batch is then either kept
 * or rolled back, before the next transaction begins. Within the open batch, `rewind` undoes the latest transactions.
 *
 * Lists are emptied, not replaced. A new list would live until the next call to this object, which among many objects
 * is long enough for the garbage collector to copy it twice.
 */
export class ObjectState {
  readonly #graph: Graph;
  readonly #classes: Classes;
  readonly #capture: Capture;
  readonly #pages = new Pages();
  readonly #maxLength: number;
  /** The changes of the open batch up to the last `mark`, in order. A row may occur several times. */
  readonly #marked: Change[] = [];
  /** The rows that have changed since then, with their previous encodings. */
  readonly #dirty: { readonly row: Row; readonly before: Encoding | undefined }[] = [];
  #sealed: readonly Change[] = NO_CHANGES;
  /** `Graph.nextId` as it is committed, and as the sealed batch has it. */
  #storedNextId = 0;
  #sealedNextId = 0;
  /** How many characters the transactions of the open batch have encoded for rows that changed. */
  changedLength = 0;
  /**
   * False after an undo has failed, for example on an object that the call froze. The instance must then be replaced.
   */
  isSound = true;

  /**
   * @param instance loses its properties; the fields come from `patch` and from transactions.
   * @param maxLength the `length` beyond which a transaction may not grow the object.
   */
  constructor(instance: object, classes: Classes, maxLength: number) {
    this.#maxLength = maxLength;
    this.#graph = new Graph(instance);
    this.#classes = classes;
    this.#capture = new Capture(this.#graph, classes);
    if (!this.root.install([]))
      throw new Misuse("a replicated object cannot be frozen, sealed or have fixed properties");
  }

  get root(): Root {
    return this.#graph.root;
  }

  /** About how many characters its rows have. */
  get length(): number {
    return this.#graph.length;
  }

  /**
   * Runs `work`, and adds what it has changed to the batch. If anything throws, nothing has changed.
   * @throws what `work` throws; TypeError with the path of a value that cannot be stored; RaftError `ERR_LIMIT_EXCEEDED`.
   */
  transact<Result>(work: () => Result, isReadOnly: boolean): Result {
    const graph = this.#graph;
    graph.isOpen = true;
    try {
      const result = work();
      this.#record(isReadOnly);
      return result;
    } catch (thrown) {
      const error = thrown instanceof Refusal ? thrown.locate(this.root.values(), "") : thrown;
      graph.isOpen = false;
      this.#inspectTables();
      if (!new Patch(graph, this.#classes, true).undo(graph.touched)) this.isSound = false;
      throw error;
    } finally {
      graph.isOpen = false;
      this.#untouch();
    }
  }

  /**
   * Within a transaction: records the class's version and declared fields in the root row, and removes unreachable
   * rows.
   */
  declare(version: number, declared: readonly string[]): void {
    this.#graph.touch(this.root);
    this.root.version = version;
    this.root.declared = declared;
    this.#graph.touchUnreachable();
  }

  /**
   * Within a transaction: describes what it has changed so far. Two descriptions are equal only if nothing has changed
   * in between.
   * @returns undefined if the state cannot be stored as it is.
   */
  describeChanges(): string | undefined {
    try {
      const encodings = this.#encodeTouched(true);
      const alive = new Set(encodings.map(({ row }) => row));
      const removed = this.#graph.touched.filter((row) => row.stored !== undefined && !alive.has(row));
      const changed = encodings.filter(({ row, text }) => text !== row.stored?.text);
      return [...removed.map(({ key }) => key), ...changed.map(({ row, text }) => lineOf(row.key, text))].sort().join();
    } catch {
      return undefined;
    }
  }

  /** Between transactions: a savepoint for `rewind`. It is greater than an earlier one if rows have changed since. */
  mark(): number {
    if (this.#dirty.length === 0) return this.#marked.length;
    for (const { row, before } of this.#dirty) {
      const after = row.stored;
      row.isDirty = false;
      if (row instanceof Entry) row.table.compact(row);
      const either = before ?? after;
      if (either === undefined || before?.text === after?.text) continue;
      this.#marked.push({
        key: row.key,
        before: before?.text ?? removalOf(either),
        after: after?.text ?? removalOf(either),
      });
    }
    this.#dirty.length = 0;
    return this.#marked.length;
  }

  /** Undoes the transactions since a `mark`. */
  rewind(mark: number): void {
    this.mark();
    this.#move(netOf(this.#marked.splice(mark)), "before");
  }

  /** Ends the batch. @returns the lines that commit it; none if it has changed nothing. */
  seal(): Lines {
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

  /** Called when the sealed batch has been committed. */
  keep(): void {
    this.#pages.keep();
    this.#storedNextId = this.#sealedNextId;
    this.#sealed = NO_CHANGES;
  }

  /** Undoes the sealed batch, which was not committed. */
  rollBack(): void {
    this.#move(this.#sealed, "before");
    this.#pages.discard();
    this.#sealedNextId = this.#storedNextId;
    this.#sealed = NO_CHANGES;
  }

  /** Gives the instance the state from before the sealed batch, for read-only transactions, or from after it again. */
  show(side: "before" | "after"): void {
    this.#move(this.#sealed, side);
  }

  /** Applies committed rows. Each key must occur only once. */
  patch(rows: RowSource): void {
    // It stays false if the rows are damaged.
    this.isSound = false;
    this.isSound = new Patch(this.#graph, this.#classes, false).apply(this.#pages.read(rows));
  }

  /** Stops tracking collections, which a module-level variable may still hold. */
  close(): void {
    for (const node of this.#graph.nodes.values()) if (node instanceof Table) node.release();
  }

  #move(changes: readonly Change[], side: "before" | "after"): void {
    if (changes.length === 0 || !this.isSound) return;
    const rows: RowSource = (visit) => {
      for (const change of changes) visit(change.key, change[side]);
    };
    this.isSound = new Patch(this.#graph, this.#classes, side === "before").apply(rows);
  }

  /** Finds the running call's changes. No row's `stored` is modified until nothing can fail any more. */
  #record(isReadOnly: boolean): void {
    const graph = this.#graph;
    const encodings = this.#encodeTouched(isReadOnly);
    if (graph.touched.length === 0) return;
    const isAnyRemoved = encodings.length < graph.touched.length;
    if (isReadOnly && (isAnyRemoved || encodings.some(({ row, text }) => text !== row.stored?.text))) {
      throw new Misuse(READ_ONLY);
    }
    this.#checkLength(encodings);
    if (isAnyRemoved) {
      const alive = new Set(encodings.map(({ row }) => row));
      for (const row of graph.touched) if (!alive.has(row)) this.#store(row, undefined);
    }
    for (const encoding of encodings) this.#store(encoding.row, encoding);
  }

  #encodeTouched(isReadOnly: boolean): readonly Encoding[] {
    const graph = this.#graph;
    graph.isOpen = false;
    const { isIntact } = this.root;
    graph.isOpen = true;
    if (!isIntact) this.root.reconcile();
    const refusal = this.#inspectTables();
    if (refusal !== undefined) throw refusal;
    return graph.touched.length === 0 ? [] : this.#capture.run(isReadOnly);
  }

  #checkLength(encodings: readonly Encoding[]): void {
    const { length: before, touched } = this.#graph;
    let after = before;
    for (const encoding of encodings) after += lengthOf(encoding);
    for (const row of touched) after -= lengthOf(row.stored);
    if (after <= this.#maxLength || after <= before) return;
    const message = `the object would have ${after} characters when stored, and the limit is ${this.#maxLength}`;
    throw new RaftError("ERR_LIMIT_EXCEEDED", `${message}: divide its data among several objects`);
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
    if (name === undefined) return undefined;
    return new Refusal(table.value, `a ${kind} with the property ${name}`, `use ${table.isMap ? "set" : "add"}()`);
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
    this.changedLength += (encoding?.text.length ?? 0) + 16;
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
