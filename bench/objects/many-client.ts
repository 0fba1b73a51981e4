import type { Objects } from "../../src/index.ts";
import type classes from "./classes/many.ts";
import type { Client } from "./workloads.ts";

export type ManyClasses = typeof classes;

/** A client for which each item is an object of its own. */
export function manyClient({ Account }: Objects<ManyClasses>): Partial<Client> {
  return {
    receive: (item, count) => Account.get(item).receive(count),
    count: (item) => Account.get(item).count(),
    transfer: (from, to, count) => Account.get(from).transfer(to, count),
    annotate: (item, note) => Account.get(item).annotate(note),
    remindAt: (item, due) => Account.get(item).remindAt(due),
    lateness: (item) => Account.get(item).lateness(),
  };
}
