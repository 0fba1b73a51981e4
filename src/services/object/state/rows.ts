/*
 * A large object is stored as rows, each with a key and a text; for a small one, see whole.ts. Values are the JSON of values/format.ts.
 *
 *     root               {"version":0,"fields":[[name,id],...],"declared":[name,...]}, and perhaps "compatibleSince"
 *     next               the lowest id that was never used
 *     f<id>              the value of a field
 *     n<id>              an object that has an identity: it is shared, a key of a table, or nested very deep
 *     n<id>              a table, that is a Map or a Set whose entries are rows: {"$":"table","of":"Map"}
 *     <id>.<order>       an entry of a table: [key, value], or [item] in a Set. Ids ascend in insertion order
 *     p<row>/<number>    a page of a long row; see pages.ts
 *
 * Invariant: each object of the state is part of exactly one row, and other rows refer to it by id. Id 0 is the instance.
 */

export const ROOT_KEY = "root";
export const NEXT_KEY = "next";
export const FIELD_PREFIX = "f";
export const NODE_PREFIX = "n";
export const INSTANCE_ID = 0;

/** The key of an entry. A letter for the number of digits makes keys sort as ids do. */
export function entryKey(table: number, id: number): string {
  const digits = String(id);
  return `${table}.${String.fromCharCode(96 + digits.length)}${digits}`;
}

/** The ids in the key of an entry; undefined for any other key. */
export function parseEntryKey(key: string): readonly [table: number, id: number] | undefined {
  if (key.charCodeAt(0) > 57) return undefined;
  const dot = key.indexOf(".");
  return [Number(key.slice(0, dot)), Number(key.slice(dot + 2))];
}

/** The text of a table's own row. */
export function tableText(kind: "Map" | "Set"): string {
  return `{"$":"table","of":"${kind}"}`;
}

/** What an object records of the class that has stored it. */
export interface Declaration {
  /** The `version` of the class whose fields these are. */
  readonly version: number;
  /** The fields that constructors have given it; see declared.ts. One that is missing now was deleted. */
  readonly declared: readonly string[];
  /** The lowest version whose code may use the object, if that is below `version`. Format 10 has none. */
  readonly compatibleSince?: number | undefined;
}

/** The content of the root row. */
export interface Shape extends Declaration {
  /** The fields in their order. */
  readonly fields: readonly (readonly [name: string, id: number])[];
}

/** Calls `visit` with the key and text of each row in a set. It can be called repeatedly. */
export type RowSource = (visit: (key: string, text: string) => void) => void;

/** One encoding of a row. */
export interface Encoding {
  readonly row: Row;
  readonly text: string;
  /** The nodes that the text refers to, in order and with repetitions. */
  readonly refs: readonly Node[];
}

export const NO_REFS: readonly Node[] = [];

/** A part of the state that is stored as one text. */
export abstract class Row {
  /** The row's encoding when the last call ended; undefined if it did not exist. */
  stored: Encoding | undefined = undefined;
  /** Whether the running call can have changed it. */
  isTouched = false;
  /** Whether the running call has deleted this field or entry. */
  isDeleted = false;
  /** Whether the current batch has changed it. */
  isDirty = false;

  abstract get key(): string;

  /** Replaces `stored` and updates the reference counts. */
  store(encoding: Encoding | undefined): void {
    for (const node of this.stored?.refs ?? NO_REFS) node.references--;
    for (const node of encoding?.refs ?? NO_REFS) node.references++;
    this.stored = encoding;
  }
}

/** An object with an identity. It is changed in place, since rows that stay as they are may refer to it. */
export class Node extends Row {
  readonly id: number;
  readonly value: object;
  /** The number of references from stored rows. */
  references = 0;

  constructor(id: number, value: object) {
    super();
    this.id = id;
    this.value = value;
  }

  get key(): string {
    return NODE_PREFIX + this.id;
  }
}

/** What fields and tables report accesses to. */
export interface Tracker {
  /** Whether a call is running. */
  readonly isOpen: boolean;
  /**
   * Records that the running call may change a row.
   * @throws TypeError if no call is running.
   */
  touch(row: Row): void;
  /** Records that the running call has obtained a table, which tracks its own entries. */
  access(table: Node): void;
  newId(): number;
}
