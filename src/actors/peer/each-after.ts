/** Yields the items, and calls `before` for each. */
export function* eachAfter<Item>(before: () => void, items: Iterable<Item>): Iterable<Item> {
  for (const item of items) {
    before();
    yield item;
  }
}
