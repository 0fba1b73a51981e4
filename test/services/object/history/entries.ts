import type { FieldChange, HistoryEntry } from "../../../../src/index.ts";

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** The entries without their positions and times. */
export async function contents(entries: AsyncIterable<HistoryEntry>) {
  return (await all(entries)).map(({ position: _position, at: _at, ...rest }) => rest);
}

export async function changesOf(entries: AsyncIterable<HistoryEntry>): Promise<(readonly FieldChange[])[]> {
  return (await all(entries)).map(({ changes }) => changes);
}

/** The next items of an iteration that does not end. */
export async function take<Item>(items: AsyncIterator<Item>, count: number): Promise<Item[]> {
  const taken: Item[] = [];
  while (taken.length < count) taken.push((await items.next()).value);
  return taken;
}
