import { nameOf } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { STEP_LENGTH } from "../store/indexes/index-reads.ts";
import type { FindQuery, FoundPage, IndexRefusal } from "../store/protocol.ts";
import type { AskIndex } from "./queries.ts";

/** A miss costs a second request, so the cache is relied on only after it has had this many pages in a row. */
const MIN_HITS = 4;

/**
 * Fills the pages of one class's queries from the object cache. The replica then reads only the index, whose entries
 * are adjacent, instead of a leaf for each object. Without this, an app gets a third fewer lists a second.
 *
 * Invariant: the ids and all texts of a page belong to one version of the store.
 */
export class CachedPages {
  readonly #cachedText: FeatureHost["cachedText"];
  /** For how many consecutive pages the cache has had all objects. */
  #hits = 0;

  constructor(cachedText: FeatureHost["cachedText"]) {
    this.#cachedText = cachedText;
  }

  /** Answers as `ask` does. A "search" is passed on, since the replica must read its objects for the filter. */
  over(ask: AskIndex): AskIndex {
    return (query) => (query.ask === "find" && query.select?.length !== 0 ? this.#find(ask, query) : ask(query));
  }

  async #find(ask: AskIndex, query: FindQuery): Promise<FoundPage | IndexRefusal> {
    const isIdsOnly = this.#hits >= MIN_HITS;
    const page = (await ask(isIdsOnly ? { ...query, select: [] } : query)) as FoundPage | IndexRefusal;
    if ("refusal" in page || page.items.length === 0) return page;
    const filled = this.#fill(query.class, page);
    this.#hits = filled === undefined ? 0 : this.#hits + 1;
    return isIdsOnly ? (filled ?? this.#find(ask, query)) : page;
  }

  /** The page with the cache's texts; undefined if one is missing, or if the store would end the page for its size. */
  #fill(className: string, page: FoundPage): FoundPage | undefined {
    const items: [id: string, text: string][] = [];
    let length = 0;
    for (const [id] of page.items) {
      const text = this.#cachedText(nameOf(className, id), page.version);
      if (text === undefined) return undefined;
      items.push([id, text]);
      length += text.length;
    }
    return length < STEP_LENGTH ? { ...page, items } : undefined;
  }
}
