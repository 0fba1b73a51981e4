import { replicate } from "flotilla";

class Shop {
  carts = new Map();

  add(customer, item) {
    const cart = this.carts.get(customer) ?? { lines: [] };
    this.carts.set(customer, cart);
    return cart.lines.push(item);
  }
}

const shop = await replicate(Shop, { directory: "./data" });
try {
  const lines = await shop.object.add("ada", "bolt"); // on a majority's disks, exactly once
  console.log(`lines in ada's cart: ${lines}`);
} finally {
  await shop.stop();
}
