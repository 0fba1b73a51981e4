import type { AnyNode } from "acorn";
import { isObject } from "../../../base/is-object.ts";
import { type Initializer, initializerOfKey, readInitializers } from "../../../encoding/classes/constructed-fields.ts";
import type { Constructor } from "../../../encoding/classes/hidden-state.ts";
import { childrenOf, nameOf } from "../../../encoding/classes/syntax.ts";

/** The plain objects in the initial values, by a path such as `stats.day`. */
export type InitialRecords = ReadonlyMap<string, InitialRecord>;

export interface InitialRecord {
  readonly keys: ReadonlyMap<string, InitialKey>;
  readonly isExtensible: boolean;
}

/** What the source says about a key. A sample's value is not kept: it may be random, or depend on the id. */
interface InitialKey {
  /** Whether an object literal names it. Any other key may be computed, and so change while the code does not. */
  readonly isLiteral: boolean;
  /** The expression of its initial value; undefined unless that means the same in `migrate`. */
  readonly code: string | undefined;
}

/** Other keys, such as dates and numbers, are data. */
const NAME = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
/** The most keys in a record, and the most records. A larger value is data too, or has a cycle. */
const LIMIT = 64;

/** The records that a sample has in its fields, or in other records. Keys without a value do not count. */
export function initialRecordsOf(Class: Constructor, sample: object = {}): InitialRecords {
  const records = new Map<string, InitialRecord>();
  const fields = entriesOf(sample).filter(([, value]) => isRecord(value));
  if (fields.length === 0) return records;
  const initializers = readInitializers(Class);
  const places = fields.map(([path, record]) => ({ path, record, initializer: initializers.get(path) }));
  // The loop also visits the places that it adds.
  for (const { path, record, initializer } of places) {
    if (!isRecord(record) || records.size === LIMIT || Object.keys(record).length > LIMIT) continue;
    const keys = new Map<string, InitialKey>();
    for (const [key, value] of entriesOf(record)) {
      const ofKey = initializer && initializerOfKey(initializer, key);
      keys.set(key, { isLiteral: ofKey !== undefined, code: ofKey && codeOf(ofKey) });
      places.push({ path: `${path}.${key}`, record: value, initializer: ofKey });
    }
    records.set(path, { keys, isExtensible: Object.isExtensible(record) });
  }
  return records;
}

function codeOf({ node, source, locals, isFinal }: Initializer): string | undefined {
  const usesLocal = (part: AnyNode): boolean => locals.has(nameOf(part) ?? "") || childrenOf(part).some(usesLocal);
  if (!isFinal || usesLocal(node)) return undefined;
  const code = source.slice(node.start, node.end);
  return node.type === "SequenceExpression" ? `(${code})` : code;
}

/** A plain object of any realm, or one without a prototype. */
function isRecord(value: unknown): value is object {
  return isObject(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

function entriesOf(holder: object): [string, unknown][] {
  return Object.entries(Object.getOwnPropertyDescriptors(holder)).flatMap(([key, { value, enumerable }]) =>
    enumerable && value !== undefined && NAME.test(key) ? [[key, value]] : [],
  );
}
