import { setTimeout } from "node:timers/promises";
import { open, restore } from "flotilla";

class Product {
  cents = 0;
  sold = 0;

  setPrice(cents: number): void {
    this.cents = cents;
  }

  sell(): void {
    this.sold++;
  }
}

await using app = await open({ Product }, { directory: "./shop", archive: "./shop-archive" });
for (const id of ["bolt", "nut", "pin"]) await app.Product.get(id).setPrice(250);
await app.archived();
const before = await now();
for (const id of ["bolt", "nut", "pin"]) await app.Product.get(id).setPrice(0); // the bad deploy
const after = await now();
await app.Product.get("bolt").sell(); // later writes, which must stay
await app.Product.get("nut").setPrice(300);
await app.Product.delete("pin");
await app.archived();

// The copies are read-only, so they affect nothing.
await restore("./shop-archive", "./before", { at: before, peers: 1 });
await restore("./shop-archive", "./after", { at: after, peers: 1 });
await using good = await open({ Product }, { directory: "./before", peers: 1, readOnly: true });
await using bad = await open({ Product }, { directory: "./after", peers: 1, readOnly: true });
let next: string | undefined;
do {
  const page = await good.Product.list({ after: next });
  for (const id of page.ids) {
    const [right, wrong, live] = await Promise.all([good, bad, app].map((one) => one.Product.fields(id)));
    if (!right || !wrong || live?.cents !== wrong.cents) continue; // deleted, or changed again
    await app.Product.patch(id, [{ path: ["cents"], before: wrong.cents, after: right.cents }]);
  }
  next = page.next;
} while (next !== undefined);

console.log(await app.Product.fields("bolt")); // { cents: 250, sold: 1 }
console.log(await app.Product.fields("nut")); // { cents: 300, sold: 0 }
console.log(await app.Product.exists("pin")); // false

/** A time that no call shares. */
async function now(): Promise<Date> {
  await setTimeout(50);
  return setTimeout(50, new Date());
}
