import type { Wanted } from "./change-reader.ts";

/** Finds those who watch a key. The cost depends on the number of different lengths of prefixes, and on the matches. */
export class KeyIndex<Item extends { readonly wanted: Wanted }> {
  /** By the length of the prefix, then by the prefix. Exact keys have the length Infinity. Nothing in it is empty. */
  readonly #items = new Map<number, Map<string, Set<Item>>>();

  get isEmpty(): boolean {
    return this.#items.size === 0;
  }

  add(item: Item): void {
    const { length, text } = slotOf(item.wanted);
    const byText = this.#items.getOrInsertComputed(length, () => new Map());
    byText.getOrInsertComputed(text, () => new Set()).add(item);
  }

  delete(item: Item): void {
    const { length, text } = slotOf(item.wanted);
    const byText = this.#items.get(length);
    const items = byText?.get(text);
    items?.delete(item);
    if (items?.size === 0) byText?.delete(text);
    if (byText?.size === 0) this.#items.delete(length);
  }

  /** Calls `visit` for each item that watches the key. */
  forEachMatch(key: string, visit: (item: Item) => void): void {
    for (const [length, byText] of this.#items) byText.get(key.slice(0, length))?.forEach(visit);
  }

  all(): Item[] {
    return [...this.#items.values()].flatMap((byText) => [...byText.values()].flatMap((items) => [...items]));
  }
}

function slotOf({ key, prefix = "" }: Wanted): { length: number; text: string } {
  return key === undefined ? { length: prefix.length, text: prefix } : { length: Number.POSITIVE_INFINITY, text: key };
}
