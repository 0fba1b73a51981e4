import { objectOf, open, schedule, unschedule } from "flotilla";

class Account {
  balance = 100;

  charge(amount: number): number {
    if (amount > this.balance) throw new RangeError(`the balance is only ${this.balance}`);
    this.balance -= amount;
    return this.balance;
  }
}

class Show {
  seats = new Map<string, { customer: string; isPaid: boolean }>();

  hold(seat: string, customer: string): boolean {
    if (this.seats.has(seat)) return false;
    this.seats.set(seat, { customer, isPaid: false });
    schedule(this, "release", { in: 600_000, key: seat }, seat); // a part of the same commit
    return true;
  }

  pay(seat: string): number {
    const held = this.seats.get(seat);
    if (held === undefined || held.isPaid) throw new Error(`${seat} is not held`);
    held.isPaid = true;
    unschedule(this, seat);
    return objectOf(Account, held.customer).charge(30); // both objects change, or neither
  }

  release(seat: string): void {
    this.seats.delete(seat);
  }
}

await using app = await open({ Show, Account }, { directory: "./data" });
await app.Show.get("hamlet").hold("A7", "ada");
const balance = await app.Show.get("hamlet", { idempotencyKey: "order 1" }).pay("A7");
console.log(`ada has ${balance} left`); // 70, also if you run this again
