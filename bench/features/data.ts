import type { KvClient } from "../../src/kv.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";

/** Call options with which a busy machine does not fail a case. */
export const PATIENT = { timeoutMs: 300_000 };

const PUTS_A_TXN = 100;

export function listOf<Item>(length: number, make: (at: number) => Item): Item[] {
  return Array.from({ length }, (_, at) => make(at));
}

/** A distinct key of seven characters for each number, in no order. */
export function scattered(at: number): string {
  return (Math.imul(at + 1, 2654435761) >>> 0).toString(36).padStart(7, "0");
}

export function rowOf(at: number) {
  return { id: at, name: `customer ${at}`, city: `city ${at % 50}`, total: at * 1.5, tags: ["a", "b"] };
}

export type Row = ReturnType<typeof rowOf>;

/** Puts `count` keys, in transactions. */
export function fill(kv: KvClient, count: number, valueAt: (at: number) => unknown, keyAt = scattered): Promise<void> {
  return forEachIndex(Math.ceil(count / PUTS_A_TXN), 4, (txn) => {
    const first = txn * PUTS_A_TXN;
    const put = (at: number) => ({ op: "put", key: keyAt(first + at), value: valueAt(first + at) }) as const;
    return kv.txn(listOf(Math.min(PUTS_A_TXN, count - first), put), PATIENT);
  });
}

/** Reads items until they end, or until there have been `limit`. */
export async function drain(items: AsyncIterable<unknown>, limit = Number.POSITIVE_INFINITY): Promise<void> {
  let count = 0;
  for await (const _ of items) if (++count >= limit) return;
}

/** Reads `count` feeds until the result is disposed of. */
export function follow(count: number, open: (at: number, signal: AbortSignal) => AsyncIterable<unknown>) {
  const ends = listOf(count, () => new AbortController());
  const feeds = ends.map(({ signal }, at) =>
    drain(open(at, signal)).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    }),
  );
  return {
    async [Symbol.asyncDispose]() {
      for (const end of ends) end.abort();
      await Promise.all(feeds);
    },
  };
}
