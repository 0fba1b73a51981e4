import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backup, emit, enqueue, open, restore, schedule } from "flotilla";

// Objects with events, a task, a timer, a backup and a migration.

const folder = mkdtempSync(join(tmpdir(), "flotilla-program-"));
const directory = join(folder, "data");

class Order {
  euros = 0;
  status = "new";

  place(euros: number): void {
    this.euros = euros;
    enqueue("charge", euros, { onSuccess: [this, "paid"] });
  }

  paid(receipt: string): void {
    emit(receipt);
    schedule(this, "ship", { in: 1 });
  }

  ship(): void {
    this.status = "shipped";
    emit(this.status);
  }
}

const first = await open({ Order }, { directory });
await first.work("charge", (euros: number) => `receipt for ${euros}`);
const events = first.Order.events("17");
await first.Order.get("17").place(40);
assert.equal((await events.next()).value?.event, "receipt for 40");
assert.equal((await events.next()).value?.event, "shipped");
await first.stop();

await backup(directory, join(folder, "backup"));
await restore(join(folder, "backup"), join(folder, "restored"));

class OrderInCents {
  static version = 1;
  cents = 0;
  status = "new";

  migrate(_from: number, old: { readonly euros: number }): void {
    this.cents = old.euros * 100;
  }

  describe(): string {
    return `${this.status} for ${this.cents}`;
  }
}

const second = await open({ Order: OrderInCents }, { directory: join(folder, "restored") });
assert.equal(await second.Order.get("17").describe(), "shipped for 4000");
await second.stop();
rmSync(folder, { recursive: true });
