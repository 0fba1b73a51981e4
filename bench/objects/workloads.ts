import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { type Burst, type BurstResult, runBurst } from "../helpers/burst.ts";

/** The methods of the classes in `classes/`, as a client calls them. A workload uses those of one class. */
export interface Client {
  receive(item: string, count: number): Promise<number>;
  count(item: string): Promise<number>;
  total(): Promise<number>;
  create(id: string): Promise<void>;
  add(id: string, item: string, cents: number): Promise<number>;
  append(values: readonly unknown[]): Promise<void>;
  push(value: unknown): Promise<number>;
  transfer(from: string, to: string, count: number): Promise<void>;
  annotate(item: string, note: string): Promise<void>;
  remindAt(item: string, due: number): Promise<void>;
  lateness(item: string): Promise<number[]>;
}

export interface Workload {
  /** The module in `classes/`. With `many`, each entry is an object of its own. */
  readonly module: "stock" | "carts" | "list" | "many";
  /** Creates `size` entries. */
  fill(client: Client, size: number): Promise<void>;
  /** Makes one call on an object that has been filled. */
  call(client: Client, size: number): Promise<unknown>;
}

export const FILL_OUTSTANDING = 1_000;
const APPENDED_AT_ONCE = 10_000;
const CART_ITEMS = 1_000;
const NOTE_LENGTH = 1_000;

const stock: Workload = {
  module: "stock",
  fill: (client, size) => forEachIndex(size, FILL_OUTSTANDING, (at) => client.receive(`item ${at}`, 1)),
  call: (client, size) => client.receive(`item ${pick(size)}`, 1),
};

export const WORKLOADS = {
  stock,
  read: { ...stock, call: (client, size) => client.count(`item ${pick(size)}`) },
  carts: {
    module: "carts",
    fill: (client, size) => forEachIndex(size, FILL_OUTSTANDING, (at) => client.create(`cart ${at}`)),
    call: (client, size) => client.add(`cart ${pick(size)}`, `item ${pick(CART_ITEMS)}`, 199),
  },
  accounts: { ...stock, module: "many" },
  transfers: {
    ...stock,
    module: "many",
    call: (client, size) => client.transfer(`item ${pick(size)}`, `item ${pick(size)}`, 1),
  },
  notes: {
    ...stock,
    module: "many",
    fill: (client, size) =>
      forEachIndex(size, FILL_OUTSTANDING, (at) => client.annotate(`item ${at}`, `${at}`.padEnd(NOTE_LENGTH, "."))),
  },
  numbers: listOf((at) => at),
  objects: listOf((at) => ({ id: at, item: `item ${at}` })),
} satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof WORKLOADS;

export interface Load extends Burst {
  /** Whose calls to make. Default: those of the workload that has filled the data. */
  readonly workload?: WorkloadName;
}

export function runLoad(
  client: Client,
  filled: { workload: WorkloadName; size: number },
  load: Load,
): Promise<BurstResult> {
  const { call } = WORKLOADS[load.workload ?? filled.workload];
  return runBurst(() => call(client, filled.size), load);
}

function listOf(valueAt: (at: number) => unknown): Workload {
  return {
    module: "list",
    async fill(client, size) {
      for (let from = 0; from < size; from += APPENDED_AT_ONCE) {
        const length = Math.min(APPENDED_AT_ONCE, size - from);
        await client.append(Array.from({ length }, (_, at) => valueAt(from + at)));
      }
    },
    call: (client, size) => client.push(valueAt(pick(size))),
  };
}

function pick(size: number): number {
  return Math.floor(Math.random() * size);
}
