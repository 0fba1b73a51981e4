import type { StateReader } from "../../machine/state-machine.ts";
import { valuesOfKey } from "../classes/index-key.ts";
import { nameOf } from "../common/object-names.ts";
import { isVerified, type StoredIndex } from "./protocol.ts";
import { OPAQUE, StoredObject } from "./stored-object.ts";

/**
 * The values of an entry's object, for filters and sums. Those of the index's fields come from the key, and the object is
 * read only for others. A key has null for a missing value and 0 for -0, which neither a filter nor a sum tells apart.
 */
export class EntryReader {
  readonly #state: StateReader;
  readonly #index: StoredIndex;
  readonly #entry: string;
  readonly #id: string;
  #values: readonly unknown[] | undefined;
  #object: StoredObject | undefined;

  constructor(state: StateReader, index: StoredIndex, entry: string, id: string) {
    this.#state = state;
    this.#index = index;
    this.#entry = entry;
    this.#id = id;
  }

  get object(): StoredObject {
    this.#object ??= new StoredObject(this.#state, nameOf(this.#index.class, this.#id));
    return this.#object;
  }

  /** How many characters of the object it has read. */
  get length(): number {
    return this.#object?.length ?? 0;
  }

  readonly valueAt = (path: string): unknown => {
    const { fields, each } = this.#index;
    if (!isInKey(this.#index, path)) return this.object.valueAt(path);
    // The key has one element, and the path stands for the whole list.
    if (path === each) return OPAQUE;
    this.#values ??= valuesOfKey(this.#entry, fields.length);
    return this.#values[fields.indexOf(path)];
  };
}

/** Whether the entries have the value at a path. Before the verification, they may have an outdated one. */
export function isInKey(index: StoredIndex, path: string): boolean {
  return isVerified(index) && index.fields.includes(path);
}
