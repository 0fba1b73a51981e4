import { setTimeout as sleep } from "node:timers/promises";
import { emit, enqueue, open, type TaskError } from "flotilla";

class Order {
  status = "new";

  place(cents: number): void {
    this.status = "charging";
    enqueue("charge", { cents }, { onSuccess: [this, "paid"], onFailure: [this, "declined"] }); // a part of the same commit
  }

  paid(receipt: string): void {
    this.status = `paid with ${receipt}`;
    emit(this.status);
  }

  declined({ message }: TaskError): void {
    this.status = `declined: ${message}`;
    emit(this.status);
  }
}

/** Stands for a payment provider. Give a real one the key, so that a repeated attempt charges nothing. */
const charge = (cents: number, _key: string, signal: AbortSignal) => sleep(300, `receipt for ${cents}`, { signal });

await using app = await open({ Order });
await app.work("charge", ({ cents }: { cents: number }, { key, signal }) => charge(cents, key, signal), {
  concurrency: 50,
});
const events = app.Order.events("17");
await app.Order.get("17").place(4_000);
console.log((await events.next()).value?.event);
