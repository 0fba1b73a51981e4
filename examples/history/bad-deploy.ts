import { setTimeout } from "node:timers/promises";
import { type HistoryEntry, open } from "flotilla";
import { Product } from "./product.ts";
import { takeBack } from "./take-back.ts";

await using app = await open({ Product }, { directory: "./data" });
for (const id of ["bolt", "nut", "pin"]) await app.Product.get(id).offer(id, 250);
for (const id of ["bolt", "nut", "pin"]) await app.Product.get(id, { by: "importer" }).setPrice(0); // the bad deploy
const fixedAt = await now();
await app.Product.get("bolt").setStock("Lyon", 7); // later writes, which must stay
await app.Product.get("nut", { by: "ada" }).setPrice(300);
await app.Product.delete("pin");

let first: HistoryEntry | undefined;
for await (const entry of app.Product.changes({ from: Date.now() - 86_400_000, changedOnly: true })) {
  if (!entry.changes.some(({ path, after }) => path[0] === "cents" && after === 0)) continue;
  first = entry;
  break;
}
if (first === undefined) throw new Error("no price was set to 0");
console.log(first.by, first.call.method); // importer setPrice

const isBad = ({ at, by, call }: HistoryEntry) => at < fixedAt && by === "importer" && call.method === "setPrice";
for await (const { entry, reason } of takeBack(app.Product, first.at, isBad)) console.log(`${entry.id}: ${reason}`);
// nut: cents was changed later
// pin: the object was deleted later

console.log(await app.Product.get("bolt").view()); // { name: 'bolt', cents: 250, stock: Map(1) { 'Lyon' => 7 } }

/** A time that no call shares. */
async function now(): Promise<Date> {
  await setTimeout(50);
  return setTimeout(50, new Date());
}
