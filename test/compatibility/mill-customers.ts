import { setTimeout as delay } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";
import { FAR, SHOP_OPTIONS } from "./shop.ts";

// What the archives `mill-*` have from format 11 on; see README.md. Stored data depends on this file, so only add to it.

type Flotilla = typeof flotilla;
export type MillOptions = flotilla.OpenOptions | flotilla.OpenOnHostsOptions;

/** The number of sacks that each customer orders on joining. "bob" and "dan" are large objects. */
const SACKS = { ada: 2, bob: 100, cy: 2, dan: 100, eve: 2 };
export type CustomerId = keyof typeof SACKS;

export const VISIT_KEY = { idempotencyKey: "first visit" };
const DELIVERY_RATE = { max: 5, perMs: 60_000 };

/** The fields of a customer who has joined. Each text contains the id, so that a test can search the files for it. */
export function fieldsOf(id: CustomerId) {
  const numbers = Array.from({ length: SACKS[id] }, (_, at) => at);
  return {
    street: `street of ${id}`,
    grains: ["rye", `grain of ${id}`],
    orders: new Map(numbers.map((at) => [at, { note: `order ${at} of ${id}` }])),
    coupons: new Set(numbers.map((at) => `coupon ${at} of ${id}`)),
  };
}

/** The class in its two releases, bound to one version of flotilla. */
export function customersOf({ emit, enqueue }: Pick<Flotilla, "emit" | "enqueue">) {
  class FirstCustomer {
    static indexes = {
      byStreet: { fields: ["street"], unique: true },
      byGrain: { fields: ["grains"], each: "grains" },
    } as const;
    street = "";
    grains: string[] = [];
    orders = new Map<number, { note: string }>();
    coupons = new Set<string>();

    join(id: CustomerId): void {
      Object.assign(this, fieldsOf(id));
      emit({ joined: this.street });
    }

    show(): object {
      return { ...this };
    }
  }

  class Customer extends FirstCustomer {
    static version = 1;
    static compatibleSince = 0;
    visits = 0;

    migrate(): void {}

    visit(): number {
      emit({ visited: this.street });
      return ++this.visits;
    }

    order(): void {
      enqueue("deliver", "flour");
    }
  }
  return { FirstCustomer, Customer };
}

export type Customers = flotilla.Objects<Pick<ReturnType<typeof customersOf>, "Customer">>;

/** The options of the second release. Its events have a time, and neither they nor its receipts expire. */
export const RETAINING = { idempotencyMs: SHOP_OPTIONS.idempotencyMs, eventRetentionMs: SHOP_OPTIONS.idempotencyMs };

/** Runs the first release. It leaves five customers with an event each, and a consumer that has handled two events. */
export async function joinCustomers(built: Flotilla, options: MillOptions): Promise<void> {
  await using app = await built.open({ Customer: customersOf(built).FirstCustomer }, options);
  for (const id of ["ada", "bob"] as const) await app.Customer.get(id).join(id);
  await new Promise<void>((resolve) => {
    const consumer = app.consume("books", ({ position }) => {
      if (position === 2) void consumer.then((it) => it.stop()).then(resolve);
    });
  });
  for (const id of ["cy", "dan", "eve"] as const) await app.Customer.get(id).join(id);
}

/** Migrates "ada", "bob" and "eve" with an event each, and deletes "eve". Leaves a receipt, a rate and a postponed task. */
export async function visitCustomers({ RetryLater }: Flotilla, app: Pick<Customers, "Customer" | "work">) {
  await app.Customer.get("ada", VISIT_KEY).visit();
  for (const id of ["bob", "eve"]) await app.Customer.get(id).visit();
  await app.Customer.delete("eve");
  await app.Customer.get("ada").order();
  let isAttempted = false;
  const postpone = () => {
    isAttempted = true;
    throw new RetryLater(FAR / 10);
  };
  const worker = await app.work("deliver", postpone, { rate: DELIVERY_RATE });
  while (!isAttempted) await delay(10);
  await worker.stop();
}
