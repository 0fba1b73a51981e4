// Tests of types. Nothing here runs: tsc checks it in `npm run check`.
import {
  type EnqueueOptions,
  enqueue,
  eraseObject,
  type HistoryEntry,
  objectOf,
  open,
  schedule,
  type TaskError,
} from "../../../../src/index.ts";
import { Account } from "../fixtures/classes.ts";

class Show {
  sold = 0;
  private readonly price = 3;

  cost() {
    return this.price;
  }

  *hold(seat: string, kind: "adult" | "child") {
    schedule(this, "hold", { in: 1 }, seat, "child");
    schedule(objectOf(Account, seat), "transfer", { every: 1 }, "b", 1);
    // @ts-expect-error an argument of another type
    schedule(this, "hold", { in: 1 }, seat, "dog");
    // @ts-expect-error a missing argument
    schedule(this, "hold", { in: 1 }, seat);
    // @ts-expect-error a field
    schedule(this, "sold", { in: 1 });
    // @ts-expect-error an argument of another type
    objectOf(Account, seat).add("1");
    yield { seat, kind };
    return objectOf(Account, seat).add(1).toFixed();
  }

  /** The type of this method depends on a call that names the class's own methods. */
  remind() {
    return schedule(this, "release", { in: 1 });
  }

  release() {
    schedule(this, "release", { in: 1 });
  }
}

class Order {
  private status = "new";

  place() {
    enqueue("mail", 1);
    enqueue("mail", 1, {} as EnqueueOptions);
    enqueue("mail", 1, { onFailure: [this, "declined"], group: "a" });
    enqueue("mail", 1, { onSuccess: [objectOf(Account, "a"), "add"], onFailure: [this, "place"] });
    // @ts-expect-error no such method
    enqueue("charge", 1, { onSuccess: [this, "payed", 1] });
    // @ts-expect-error a missing argument
    enqueue("charge", 1, { onSuccess: [this, "paid"] });
    // @ts-expect-error an argument of another type
    enqueue("charge", 1, { onSuccess: [this, "paid", "1"] });
    // @ts-expect-error the method takes no error
    enqueue("charge", 1, { onFailure: [this, "paid", 1] });
    return enqueue("charge", 1, { onSuccess: [this, "paid", 1], onFailure: [this, "declined"] });
  }

  paid(receipt: string, cents: number) {
    this.status = receipt + cents;
  }

  declined({ message }: TaskError) {
    this.status += message;
  }
}

class Box<Value> {
  value: Value | undefined;

  fill(value: Value) {
    enqueue("fetch", 1, { onSuccess: [this, "filled", value], onFailure: [this, "empty"] });
  }

  filled(_result: string, value: Value) {
    this.value = value;
  }

  empty() {
    this.value = undefined;
  }
}

class Numbered {
  id: number;
  constructor(id: number) {
    this.id = id;
  }
}

export async function typesFlowFromClasses() {
  const app = await open({ Show, Account });
  (await app.Show.get("a", { idempotencyKey: "k" }).hold("A7", "adult")).trim();
  (await app.Show.get("a").remind()).trim();
  for await (const { event } of app.Show.events("a")) event.seat.trim();
  await app.Account.get("a", { consistency: "local" }).total();
  (await (await open({ Order, Box })).Order.get("a").place()).trim();
  app.supervisor.peers.at(0);
  (await open({ Show }, { directory: "", attach: true })).cluster.supervisor?.peers.at(0);
  // @ts-expect-error `add` is no read
  await app.Account.get("a", { consistency: "local" }).add(1);
  // @ts-expect-error no such class
  app.Play.get("a");
  // @ts-expect-error an id is a string
  await open({ Numbered });
}

class Customer {
  static history = { keepMs: 1_000 };

  forget() {
    eraseObject(this);
    eraseObject(objectOf(Account, "a"));
    // @ts-expect-error an id is no object
    eraseObject("a");
  }
}

export async function history(signal: AbortSignal) {
  const { Customer: customers } = await open({ Customer });
  await customers.get("a", { by: "ada" }).forget();
  await customers.delete("a", { by: undefined });
  (await customers.erase("a", { by: "ada", idempotencyKey: "once" })) satisfies boolean;
  await customers.dropHistory({ signal });
  for await (const { at, by, changes } of customers.history("a", {
    from: new Date(),
    to: "2027-01-01",
    reverse: true,
  })) {
    at.toISOString();
    changes[0]?.path[0].trim();
    // @ts-expect-error `by` may be absent
    by.trim();
    // @ts-expect-error a value may be of any earlier release
    changes[0]?.after.trim();
  }
  customers.changes({ after: 1, follow: true, signal }) satisfies AsyncIterable<HistoryEntry>;
  // @ts-expect-error only `changes` follows
  customers.history("a", { follow: true });
  // @ts-expect-error a position is a number
  customers.changes({ after: "1" });
  // @ts-expect-error `by` is a string
  customers.get("a", { by: 17 });
  // @ts-expect-error a query changes nothing
  await customers.exists("a", { by: "ada" });
}
