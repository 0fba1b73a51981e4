import { replicate } from "flotilla";

class Shop {
  carts = new Map<string, { lines: string[] }>();

  add(customer: string, item: string): number {
    const cart = this.carts.get(customer) ?? { lines: [] };
    this.carts.set(customer, cart);
    return cart.lines.push(item);
  }
}

await using shop = await replicate(Shop, { directory: "./data" });
const lines = await shop.object.add("ada", "bolt"); // on a majority's disks, exactly once
console.log(`lines in ada's cart: ${lines}`);
