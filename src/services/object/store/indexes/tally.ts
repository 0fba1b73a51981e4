import { describeValue, type Placement, placementOf, valueInKey } from "../../classes/index-key.ts";
import type { CountQuery, CountStep, GroupQuery, GroupStep, IndexRefusal, StoredIndex, Version } from "../protocol.ts";
import type { EntryReader } from "./entry-reader.ts";
import { addToSum, type ExactSum, emptySum } from "./exact-sum.ts";
import type { GroupRefusal, GroupTotals } from "./group-protocol.ts";

/** The values of an entry's object. */
export type Values = Pick<EntryReader, "valueAt" | "test">;

/** The count and the sum of a query's entries so far, and what the current step has changed in its groups. */
export class Tally {
  /** The key at which the query continues. */
  readonly from: string;
  /** Set by the first value that cannot be compared or added, or cannot be a key. */
  refusal: IndexRefusal | GroupRefusal | undefined;
  /** The length of the changed groups' keys, in characters. */
  keysLength = 0;
  readonly #query: CountQuery | GroupQuery;
  readonly #index: StoredIndex;
  readonly #isFirst: boolean;
  readonly #sum: ExactSum;
  readonly #changes = new Map<string, GroupTotals>();
  #count: number;

  constructor(query: CountQuery | GroupQuery, index: StoredIndex, before: CountStep | undefined) {
    this.#query = query;
    this.#index = index;
    this.#isFirst = before === undefined;
    this.from = before?.next ?? query.from;
    this.#count = before?.count ?? 0;
    this.#sum = before?.sum ?? emptySum();
  }

  /** Adds an entry if its object passes the filter, or with -1 takes it out. */
  add(entry: string, id: string, reader: Values, sign: 1 | -1): void {
    const query = this.#query;
    const passes = query.filter === undefined || reader.test(query.filter);
    if (typeof passes === "object") this.refusal ??= { refusal: "list", id, path: passes.list };
    if (passes !== true) return;
    this.#count += sign;
    const added = query.sum === undefined ? undefined : this.#addValue(query.sum, id, reader, sign);
    const group = query.ask === "groups" ? this.#groupOf(query.by, entry, id, reader) : undefined;
    if (group === undefined) return;
    group.count += sign;
    if (added !== undefined) addToSum(group.sum as ExactSum, added, sign);
  }

  stepAt(version: Version, next: string | undefined): CountStep | GroupStep {
    const step = { version, count: this.#count, next, ...(this.#query.sum !== undefined && { sum: this.#sum }) };
    if (this.#query.ask !== "groups") return step;
    return { ...step, isFirst: this.#isFirst, changes: [...this.#changes.values()] };
  }

  /** Adds the value at a path to the sum of all entries. @returns that value, unless it has added nothing. */
  #addValue(path: string, id: string, reader: Values, sign: 1 | -1): number | bigint | undefined {
    const value = reader.valueAt(path) ?? null;
    if (value === null) return undefined;
    const isNumber = typeof value === "number" && !Number.isNaN(value);
    if (!isNumber && typeof value !== "bigint") {
      this.refusal ??= { refusal: "no number", id, problem: `${path} is ${describeValue(value)}` };
      return undefined;
    }
    addToSum(this.#sum, value, sign);
    if (sign === 1 && this.#sum.counts.number > 0 && this.#sum.counts.bigint > 0) {
      const problem = `${path} is a ${typeof value}, and a ${isNumber ? "bigint" : "number"} in other objects`;
      this.refusal ??= { refusal: "no number", id, problem };
    }
    return value;
  }

  /** The change to an entry's group; undefined if its values cannot be a key. */
  #groupOf(by: readonly string[], entry: string, id: string, reader: Values): GroupTotals | undefined {
    const { each, fields } = this.#index;
    // Only the entry tells which element of the list it stands for.
    const valueAt = (path: string) =>
      path === each ? valueInKey(entry, fields.indexOf(path)) : (reader.valueAt(path) ?? null);
    const { key, problem, excess } = placementOf({ fields: by, unique: false }, valueAt) as Placement;
    if (problem !== undefined) {
      this.refusal ??= { refusal: excess === undefined ? "no key" : "long key", id, problem };
      return undefined;
    }
    let group = this.#changes.get(key);
    if (group === undefined) {
      group = this.#query.sum === undefined ? { key, count: 0 } : { key, count: 0, sum: emptySum() };
      this.#changes.set(key, group);
      this.keysLength += key.length;
    }
    return group;
  }
}
