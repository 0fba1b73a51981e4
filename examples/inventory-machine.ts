import type { ApplyContext, StateMachine } from "flotilla";

export type Command = { readonly op: "receive" | "ship"; readonly item: string; readonly count: number };
export type Query = { readonly item: string };

/** The stock of an item. These objects are never changed, only replaced, so a snapshot may share them. */
interface Stock {
  readonly item: string;
  readonly count: number;
  readonly changedAt: number;
}

/**
 * A warehouse with its own snapshots, so that it keeps applying commands while one is encoded, piece by piece.
 * `simulate` is the test of such a `snapshot` and `restore`.
 */
export default class Inventory implements StateMachine<Command, number, Query, number> {
  static module = import.meta.url;
  /** Raise it when you change `apply` or the format of snapshots. */
  readonly version = 1;
  /** Later commands cannot change what `snapshot` has returned, so they need not wait for it. */
  readonly frozenView = true;
  #stocks = new Map<string, Stock>();

  apply({ op, item, count }: Command, { time }: ApplyContext): number {
    // Check everything before you change anything: an error does not undo earlier changes.
    if (op !== "receive" && op !== "ship") throw new Error(`op: expected receive or ship, got ${op}`);
    if (!Number.isSafeInteger(count) || count < 1) throw new Error(`count: expected 1 or more, got ${count}`);
    const before = this.query({ item });
    if (op === "ship" && count > before) throw new Error(`there are ${before} of ${item}, not ${count}`);
    const after = op === "ship" ? before - count : before + count;
    // `time` is the leader's and equal on all peers.
    this.#stocks.set(item, { item, count: after, changedAt: time });
    return after;
  }

  query({ item }: Query): number {
    return this.#stocks.get(item)?.count ?? 0;
  }

  snapshot(): Iterable<Uint8Array> {
    // The list is copied now. The generator encodes it later, while further commands change the map.
    return encode([...this.#stocks.values()]);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const stocks = new Map<string, Stock>();
    for (const line of linesOf(chunks)) {
      const stock = JSON.parse(line) as Stock;
      stocks.set(stock.item, stock);
    }
    this.#stocks = stocks;
  }
}

/** Encodes each stock as a line of JSON. */
function* encode(stocks: readonly Stock[]): Generator<Uint8Array> {
  const encoder = new TextEncoder();
  for (const stock of stocks) yield encoder.encode(`${JSON.stringify(stock)}\n`);
}

/** Joins the chunks and splits them into lines. A chunk may end within a line. */
function* linesOf(chunks: Iterable<Uint8Array>): Generator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}
