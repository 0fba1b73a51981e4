import { RaftError } from "../../base/errors.ts";
import { type Placement, placementsBeyond, placementsOf } from "../classes/index-key.ts";
import { quote } from "../common/limits.ts";
import { classIn, idIn, nameOf } from "../common/object-names.ts";
import { entryPrefix } from "../store/keys.ts";
import { type IndexHint, NO_KEYS_BEFORE, SAME_KEYS, type StoredIndex } from "../store/protocol.ts";
import { Misuse } from "../values/refusal.ts";
import type { CachedObject } from "./cached-object.ts";
import { readerOf } from "./instance-reader.ts";
import type { Work } from "./runner.ts";

/** An object's keys in each index of its class. */
export type IndexKeys = readonly (readonly Placement[])[];

const KEYS =
  "a key may be a string, a number, a bigint, a boolean, a date or null, and with `each` an array or a Set of those";

/**
 * Checks the keys that the calls of one batch give their objects. The store maintains the entries; see store/indexes.ts.
 * An exclusive key whose holder in the store is not known is assumed to be free, which the executor checks afterwards.
 */
export class BatchIndexes {
  /** See `Batch.assumedKeys`. */
  readonly assumed: string[] = [];
  readonly #byClass = new Map<string, StoredIndex[]>();
  readonly #holders: Work["holders"];
  /** The exclusive keys of each object whose keys the batch may have changed. They override its keys in the store. */
  readonly #keys = new Map<string, readonly string[]>();
  /** For each exclusive key, the object that claimed it last in this batch. */
  readonly #claims = new Map<string, string>();
  /** For each object that a call or its loading may have changed, whether that has left all its keys as they were. */
  readonly #hasSameKeys = new Map<CachedObject, boolean>();

  constructor({ indexes, holders }: Work) {
    this.#holders = holders;
    for (const index of indexes) this.#byClass.set(index.class, [...(this.#byClass.get(index.class) ?? []), index]);
  }

  /** An object's current index keys. Undefined if its class has no indexes. None of its methods may be running. */
  keysOf({ name, state, class: { classes } }: CachedObject): IndexKeys | undefined {
    const indexes = this.#byClass.get(classIn(name));
    if (indexes === undefined) return undefined;
    const reader = readerOf(state?.instance, classes);
    return indexes.map((index) => placementsOf(index, reader));
  }

  named(className: string, name: string): StoredIndex | undefined {
    return this.#byClass.get(className)?.find((index) => index.name === name);
  }

  /** Records the keys of an object if loading has changed it. A migration is kept, whatever its keys are. */
  loaded(object: CachedObject): void {
    const indexKeys = object.isChanged ? this.keysOf(object) : undefined;
    if (indexKeys === undefined) return;
    this.#hasSameKeys.set(object, false);
    this.#record(object.name, this.#exclusiveKeys(object.name, indexKeys));
  }

  /** What the replicas need not find out for themselves. Call it before the object is sealed. */
  hintFor(object: CachedObject): IndexHint | undefined {
    const hasSameKeys = this.#hasSameKeys.get(object);
    if (hasSameKeys === undefined) return undefined;
    if (object.isNew) return NO_KEYS_BEFORE;
    return hasSameKeys && object.inBatch !== "replaced" ? SAME_KEYS : undefined;
  }

  /**
   * Accepts the keys that a call has left. Only those that it has changed are checked.
   * @param before the objects that it may have changed, and their previous keys.
   * @throws TypeError for an invalid key; RaftError `ERR_LIMIT_EXCEEDED`, `ERR_DUPLICATE_KEY`. Nothing is recorded
   * then.
   */
  accept(before: ReadonlyMap<CachedObject, IndexKeys>): void {
    const keys = new Map<string, readonly string[]>();
    const claims: (readonly [CachedObject, StoredIndex, key: string])[] = [];
    for (const [object, old] of before) {
      // Its deletion was undone, and no method has run on it.
      if (object.exists && object.state === undefined) continue;
      const indexKeys = this.keysOf(object) as IndexKeys;
      const added = indexKeys.map((placements, at) => placementsBeyond(placements, old[at] ?? []));
      const isSame = indexKeys.every(({ length }, at) => length === old[at]?.length && added[at]?.length === 0);
      this.#hasSameKeys.set(object, isSame && this.#hasSameKeys.get(object) !== false);
      if (isSame && object.inBatch !== "replaced") continue;
      keys.set(object.name, this.#exclusiveKeys(object.name, indexKeys));
      for (const [at, index] of this.#indexesOf(object.name).entries()) {
        for (const placement of added[at] ?? []) {
          if (placement.problem !== undefined) throw invalidKey(object, index, placement);
          if (placement.isExclusive) claims.push([object, index, entryPrefix(index.id) + placement.key]);
        }
      }
    }
    const claimed = new Map<string, string>();
    for (const [object, index, key] of claims) {
      const stored = this.#holders.get(key);
      const candidates = [
        claimed.get(key),
        this.#claims.get(key),
        stored === undefined ? stored : nameOf(index.class, stored),
      ];
      const holds = (name: string) => (keys.get(name) ?? this.#keys.get(name))?.includes(key) !== false;
      const other = candidates.find((name) => name !== undefined && name !== object.name && holds(name));
      if (other !== undefined) throw duplicateKey(object, index, other);
      claimed.set(key, object.name);
    }
    for (const key of claimed.keys()) if (!this.#holders.has(key)) this.assumed.push(key);
    for (const [name, own] of keys) this.#record(name, own);
  }

  #record(name: string, keys: readonly string[]): void {
    this.#keys.set(name, keys);
    for (const key of keys) this.#claims.set(key, name);
  }

  #exclusiveKeys(name: string, indexKeys: IndexKeys): string[] {
    const keys: string[] = [];
    for (const [at, { id }] of this.#indexesOf(name).entries()) {
      for (const { key, isExclusive } of indexKeys[at] ?? []) if (isExclusive) keys.push(entryPrefix(id) + key);
    }
    return keys;
  }

  #indexesOf(object: string): readonly StoredIndex[] {
    return this.#byClass.get(classIn(object)) ?? [];
  }
}

function invalidKey({ title }: CachedObject, { name }: StoredIndex, { problem, excess }: Placement): Error {
  const message = `${title} does not fit the index ${name}: ${problem}`;
  const advice = {
    length: "index a hash or a prefix in a field of its own",
    elements: "divide them among several objects",
  };
  if (excess !== undefined) return new RaftError("ERR_LIMIT_EXCEEDED", `${message}; ${advice[excess]}`);
  return new Misuse(`${message}; ${KEYS}`);
}

function duplicateKey({ title }: CachedObject, { name, fields }: StoredIndex, other: string): RaftError {
  const message = `${title} would have the same ${fields.join(" and ")} as ${classIn(other)} ${quote(idIn(other))}`;
  return new RaftError("ERR_DUPLICATE_KEY", `${message}, which the unique index ${name} does not allow`);
}
