// This example needs the package libsql, a fork of SQLite.
import { setTimeout } from "node:timers/promises";
import { open } from "flotilla";
import Database from "libsql";
import { mirror } from "./mirror.ts";
import { Product } from "./product.ts";

await using app = await open({ Product }, { directory: "./data" });
await app.Product.get("bolt").offer("Bolt M8", 250);

const stopping = new AbortController();
const mirroring = mirror(app.Product, new Database("./reports.db"), stopping.signal);

await app.Product.get("bolt").setStock("Lyon", 4);
await app.Product.get("nut").offer("Nut M8", 100);
await app.Product.get("nut").setStock("Lyon", 3);
await app.Product.get("nut").setStock("Oslo", 5);

// Reports have a connection of their own. The tables lag a little, so this one waits for the last call.
const worth = new Database("./reports.db")
  .prepare("select depot, sum(count * cents) from stock join products using (id) group by depot order by depot")
  .raw();
while (worth.all().length < 2) await setTimeout(10);
console.log(worth.all()); // [ [ 'Lyon', 1300 ], [ 'Oslo', 500 ] ]

stopping.abort();
await mirroring;
