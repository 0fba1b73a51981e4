import { RaftError } from "../../base/errors.ts";
import { MAX_OBJECT_LENGTH, quote } from "../limits.ts";
import type { ObjectClass } from "../object-class.ts";
import { ObjectState } from "../state/object-state.ts";
import type { RowSource } from "../state/rows.ts";
import { classIn, forEachLine, idIn, type Lines, type RowPage, SINGLETON } from "../store/protocol.ts";
import { adopt, type Migrate } from "./adoption.ts";

/**
 * Estimates of memory in bytes: for an entry of the cache, for an instance, for each of its fields, and for each
 * character of its rows. The heap of common shapes measures 0.4 to 2 times the estimate.
 */
const ENTRY_BYTES = 400;
const INSTANCE_BYTES = 2_500;
const FIELD_BYTES = 350;
const BYTES_PER_CHARACTER = 4;

/** Runs the user's code that makes an instance ready. */
export interface Loader {
  construct(object: CachedObject): object;
  readonly migrate: Migrate;
}

/** What a deletion removes, and its undo puts back. */
interface Content {
  /** Committed rows that the instance does not have yet, in order. */
  rows: Lines[];
  rowLength: number;
  /** Whether a key may occur more than once in `rows`. */
  mayRepeat: boolean;
  state: ObjectState | undefined;
  /** The fields that the constructor has produced, until the instance has adopted them for good. */
  initial: PropertyDescriptorMap | undefined;
  isAdopted: boolean;
  /** Why the stored object cannot be instantiated. Its calls in this batch fail with this error. */
  failure: RaftError | undefined;
}

/**
 * An object in a runner's cache, or the knowledge that it is absent. Rows are only collected, and the instance is built
 * or patched when a call needs it.
 */
export class CachedObject {
  readonly name: string;
  readonly class: ObjectClass;
  #content = empty();
  /** The row from which on it is still to be read; null when all have arrived. */
  next: string | null = "";
  /**
   * The most that the current batch has done to it, which decides how that is rolled back:
   * - `changed`: methods have run, and their changes can be reverted.
   * - `adopted`: it has also got the constructor's new fields, and needs them again.
   * - `replaced`: it was created, deleted or migrated, and must be loaded again.
   */
  inBatch: "no" | "changed" | "adopted" | "replaced" = "no";
  /** The cache's notes: the batches that last used and queued it, and the bytes that it was last charged. */
  usedIn = 0;
  queuedIn = 0;
  charged = 0;

  constructor(name: string, loaded: ObjectClass) {
    this.name = name;
    this.class = loaded;
  }

  get state(): ObjectState | undefined {
    return this.#content.state;
  }

  get exists(): boolean {
    const { state, rows, failure } = this.#content;
    return state !== undefined || rows.length > 0 || failure !== undefined;
  }

  /** See `Content.failure`. */
  get failure(): RaftError | undefined {
    return this.#content.failure;
  }

  /** Whether a method can run on it without a constructor or `migrate` running first. */
  get isAdopted(): boolean {
    return this.#content.isAdopted;
  }

  /** An estimate of its memory, in bytes. */
  get bytes(): number {
    const { state, rowLength } = this.#content;
    const fields = (state?.root.declared.length ?? 0) * FIELD_BYTES;
    const instance = state === undefined ? 0 : INSTANCE_BYTES + fields + state.length * BYTES_PER_CHARACTER;
    return ENTRY_BYTES + this.name.length + 2 * rowLength + instance;
  }

  /** How errors name it. */
  get title(): string {
    return this.name === SINGLETON ? this.class.name : `${classIn(this.name)} ${quote(idIn(this.name))}`;
  }

  addPage([, from, rows, next]: RowPage): void {
    if (from !== this.next) return;
    this.next = next;
    this.#add(rows);
  }

  /** Adds what another executor has committed. A page that arrives later is newer than this. */
  addChange(rows: Lines): void {
    if (this.next === "") return;
    this.#content.mayRepeat = true;
    this.#add(rows);
  }

  /** Makes it absent. @returns a function that undoes this. */
  clear(): () => void {
    const content = this.#content;
    this.#content = empty();
    this.next = null;
    return () => {
      this.#content = content;
    };
  }

  /** Makes it absent for good. */
  discard(): void {
    this.state?.close();
    this.clear();
  }

  /** Applies the collected changes to the instance. If another executor has migrated it, or a row cannot be decoded, the instance is unsound. */
  catchUp(): void {
    const { state, rows } = this.#content;
    if (state === undefined || rows.length === 0 || !state.isSound) return;
    const { version } = state.root;
    try {
      state.patch(this.#takeRows());
    } catch {
      // Loading it again reports the error.
    }
    if (state.root.version !== version) state.isSound = false;
  }

  /**
   * Builds the instance if there is none, and adapts it to the class. The changes join the open batch.
   * @throws RaftError `ERR_MACHINE_MODULE`
   */
  instantiate(loader: Loader): ObjectState {
    const content = this.#content;
    try {
      content.state ??= this.#construct(loader);
      const hasMigrated = adopt(content.state, this.class, content.initial ?? {}, loader.migrate);
      content.isAdopted = true;
      if (hasMigrated) this.inBatch = "replaced";
      else if (this.inBatch !== "replaced") this.inBatch = "adopted";
      return content.state;
    } catch (cause) {
      const problem = cause instanceof Error ? cause.message : String(cause);
      const message = `${this.title} cannot be ${this.name === SINGLETON ? "replicated" : "loaded"}: ${problem}`;
      content.failure = new RaftError("ERR_MACHINE_MODULE", message, { cause });
      this.inBatch = "replaced";
      throw content.failure;
    }
  }

  /** The batch is committed. @returns whether the entry is still valid. */
  keep(): boolean {
    this.state?.keep();
    if (this.isAdopted) this.#content.initial = undefined;
    this.inBatch = "no";
    return this.failure === undefined && this.state?.isSound !== false;
  }

  /** The batch is not committed. @returns whether the entry is still valid. */
  rollBack(): boolean {
    if (this.inBatch === "replaced") return false;
    this.state?.rollBack();
    if (this.inBatch === "adopted") this.#content.isAdopted = false;
    this.inBatch = "no";
    return this.state?.isSound !== false;
  }

  #construct(loader: Loader): ObjectState {
    const instance = loader.construct(this);
    this.#content.initial = Object.getOwnPropertyDescriptors(instance);
    const maxLength = this.name === SINGLETON ? Number.POSITIVE_INFINITY : MAX_OBJECT_LENGTH;
    const state = new ObjectState(instance, this.class.classes, maxLength);
    if (this.#content.rows.length > 0) state.patch(this.#takeRows());
    return state;
  }

  #add(rows: Lines): void {
    if (rows === "") return;
    this.#content.rows.push(rows);
    this.#content.rowLength += rows.length;
  }

  #takeRows(): RowSource {
    const { rows, mayRepeat } = this.#content;
    Object.assign(this.#content, { rows: [], rowLength: 0, mayRepeat: false });
    const all: RowSource = (visit) => {
      for (const lines of rows) forEachLine(lines, visit);
    };
    return mayRepeat && rows.length > 1 ? latestOf(all) : all;
  }
}

function empty(): Content {
  return {
    rows: [],
    rowLength: 0,
    mayRepeat: false,
    state: undefined,
    initial: undefined,
    isAdopted: false,
    failure: undefined,
  };
}

/** The last text of each key. */
function latestOf(rows: RowSource): RowSource {
  const latest = new Map<string, string>();
  rows((key, text) => latest.set(key, text));
  return (visit) => {
    for (const [key, text] of latest) visit(key, text);
  };
}
