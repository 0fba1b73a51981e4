import type { StateReader } from "../../../../machine/state-machine.ts";
import { type EncodedFilter, testFilter, textInKey, valueInKey } from "../../classes/index-key.ts";
import { nameOf } from "../../common/object-names.ts";
import { isVerified, type StoredIndex } from "../protocol.ts";
import { OPAQUE, StoredObject } from "../stored-object.ts";

/**
 * The values of an entry's object, for filters, sums and groups. Those of the index's fields come from the key, and the object is
 * read only for others. A key has null for a missing value and 0 for -0, which none of them tells apart.
 */
export class EntryReader {
  readonly #state: StateReader;
  readonly #index: StoredIndex;
  readonly #entry: string;
  readonly #id: string;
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

  valueAt(path: string): unknown {
    const index = this.#index;
    if (!isInKey(index, path)) return this.object.valueAt(path);
    // An index with `each` has an entry for every element of the list at that path. The caller asks for the list itself,
    // so the one element in this key would be the wrong answer. Like any list, it is `OPAQUE`.
    return path === index.each ? OPAQUE : valueInKey(this.#entry, index.fields.indexOf(path));
  }

  /** As `testFilter`. It tests the key first, so that an entry which fails there costs no read. */
  test(filter: EncodedFilter): ReturnType<typeof testFilter> {
    const index = this.#index;
    let isDecided = true;
    for (const [path, values] of filter) {
      if (!isInKey(index, path) || path === index.each) isDecided = false;
      else if (!values.includes(textInKey(this.#entry, index.fields.indexOf(path)))) return false;
    }
    if (isDecided) return true;
    const elementsAt = (path: string) => (path === index.each ? [] : this.object.elementsAt(path));
    return testFilter(filter, { valueAt: (path) => this.valueAt(path), elementsAt });
  }
}

/** Whether the entries have the value at a path. Before the verification, they may have an outdated one. */
export function isInKey(index: StoredIndex, path: string): boolean {
  return isVerified(index) && index.fields.includes(path);
}
