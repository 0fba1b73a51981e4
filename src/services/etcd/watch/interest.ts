import type { Message } from "../proto/messages.ts";
import { boundsOf, type KeyRange } from "../store/key-index.ts";

/** The maximum overhead of a response beyond its events, in bytes. */
const HEADER_BYTES = 128;

/** Which events a watcher wants, and in which form. */
export interface Interest extends Pick<Message<"WatchCreateRequest">, "key" | "range_end" | "prev_kv" | "filters"> {
  /** Events beyond this size go into another fragment. Infinity for a watcher that accepts no fragments. */
  readonly maxBytes: number;
  /** The same for equal interests. */
  readonly id: string;
}

/** @param maxRequestBytes as in etcd, this also limits the size of a fragment. */
export function interestOf(request: Message<"WatchCreateRequest">, maxRequestBytes: number): Interest {
  const { range_end, prev_kv, fragment } = request;
  // An empty key stands for the lowest possible key.
  const key = request.key === "" ? "\0" : request.key;
  const filters = (["NOPUT", "NODELETE"] as const).filter((filter) => request.filters.includes(filter));
  const maxBytes = fragment ? maxRequestBytes - HEADER_BYTES : Number.POSITIVE_INFINITY;
  const id = [prev_kv, fragment, filters, key.length, key, range_end].join(" ");
  return { key, range_end, prev_kv, filters, maxBytes, id };
}

/**
 * Whether an event of `more` bytes starts a new response, after `bytes` of other events. Every response has at least
 * one.
 */
export function startsPart({ maxBytes }: Interest, bytes: number, more: number): boolean {
  return bytes === 0 || bytes + more > maxBytes;
}

/** What must be read for several interests: one range that spans theirs, and the previous values if any wants them. */
export function spanOf(interests: readonly Interest[]): KeyRange & { readonly prev_kv: boolean } {
  let [key, end] = boundsOf(interests[0] as Interest);
  for (const interest of interests) {
    const [from, to] = boundsOf(interest);
    if (from < key) key = from;
    if (to > end) end = to;
  }
  const isOpen = interests.some(({ range_end }) => range_end === "\0");
  return { key, range_end: isOpen ? "\0" : end, prev_kv: interests.some(({ prev_kv }) => prev_kv) };
}
