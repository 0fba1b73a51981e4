import { refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";
import { boundsOf } from "./key-index.ts";
import { lowerBoundByKey } from "./key-tree.ts";

/*
 * A transaction must not put a key twice, or put a key that it deletes. Only one of two branches is executed, so they
 * may share keys. As in etcd, a branch's deletes are checked first, then its nested transactions in order, and then its
 * puts.
 */

type Txn = Message<"TxnRequest">;
type Branch = readonly Message<"RequestOp">[];

/** The keys that a write covers, as positions among all keys that are put. */
type Span = readonly [from: number, to: number];

/** Takes O(n log² n) time for n operations at worst. @throws EtcdError when two writes conflict. */
export function checkConflicts(txn: Txn): void {
  const isPlain = (branch: Branch) => branch.length <= 1 && branch[0]?.request_txn === undefined;
  if (!isPlain(txn.success) || !isPlain(txn.failure)) new Writes(txn).addTxn(txn);
}

class Writes {
  /** All puts, in key order. */
  readonly #puts: Message<"PutRequest">[] = [];
  /** The number of operations in each branch, with the nested ones. */
  readonly #sizes = new Map<Branch, number>();
  /** The writes so far. */
  readonly #spans: Span[] = [];
  /** A Fenwick tree: the sum up to the position of a key is the number of writes that cover it. */
  readonly #counts: Int32Array;

  constructor({ success, failure }: Txn) {
    this.#collect(success);
    this.#collect(failure);
    this.#puts.sort((one, other) => (one.key < other.key ? -1 : 1));
    this.#counts = new Int32Array(this.#puts.length + 1);
  }

  /** The writes of one branch are hidden while the other is checked. Hiding the smaller hides each write O(log n) times. */
  addTxn({ success, failure }: Txn): void {
    const isSuccessSmaller = (this.#sizes.get(success) ?? 0) < (this.#sizes.get(failure) ?? 0);
    const start = this.#spans.length;
    this.#addBranch(isSuccessSmaller ? success : failure);
    const hidden = this.#spans.slice(start);
    for (const span of hidden) this.#cover(span, -1);
    this.#addBranch(isSuccessSmaller ? failure : success);
    for (const span of hidden) this.#cover(span, 1);
  }

  #addBranch(branch: Branch): void {
    for (const { request_delete_range } of branch) {
      if (request_delete_range === undefined) continue;
      const [first, end] = boundsOf(request_delete_range);
      if (first < end) this.#add([lowerBoundByKey(this.#puts, first), lowerBoundByKey(this.#puts, end)]);
    }
    for (const { request_txn } of branch) if (request_txn !== undefined) this.addTxn(request_txn);
    for (const { request_put } of branch) {
      if (request_put === undefined) continue;
      const at = lowerBoundByKey(this.#puts, request_put.key);
      if (this.#countAt(at) > 0) throw refusal("duplicateKey");
      this.#add([at, at + 1]);
    }
  }

  #collect(branch: Branch): number {
    let size = branch.length;
    for (const { request_put, request_txn } of branch) {
      if (request_put !== undefined) this.#puts.push(request_put);
      if (request_txn !== undefined) size += this.#collect(request_txn.success) + this.#collect(request_txn.failure);
    }
    this.#sizes.set(branch, size);
    return size;
  }

  #add(span: Span): void {
    this.#spans.push(span);
    this.#cover(span, 1);
  }

  #cover([from, to]: Span, count: number): void {
    const counts = this.#counts;
    for (let at = from + 1; at < counts.length; at += at & -at) counts[at] = (counts[at] as number) + count;
    for (let at = to + 1; at < counts.length; at += at & -at) counts[at] = (counts[at] as number) - count;
  }

  #countAt(position: number): number {
    let count = 0;
    for (let at = position + 1; at > 0; at -= at & -at) count += this.#counts[at] as number;
    return count;
  }
}
