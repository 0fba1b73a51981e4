import type { Workload } from "flotilla/testing";
import type { Command, Query } from "./inventory-machine.ts";

const anyItem = (random: () => number) => `item ${Math.floor(random() * 10)}`;

/** The workload of simulate.ts. Its results and answers show whether a restored peer has lost a stock. */
export const simulation: Workload = {
  command: (random): Command => ({
    op: random() < 0.6 ? "receive" : "ship",
    item: anyItem(random),
    count: 1 + Math.floor(random() * 5),
  }),
  query: (random): Query => ({ item: anyItem(random) }),
};
