import { addLine, type Cart, emptyCart, fullCart } from "../cart.ts";

/** Nested values in a `Map`, mutated in place. */
export default class Carts {
  carts = new Map<string, Cart>();

  create(id: string): void {
    this.carts.set(id, fullCart());
  }

  add(id: string, item: string, cents: number): number {
    let cart = this.carts.get(id);
    if (cart === undefined) {
      cart = emptyCart();
      this.carts.set(id, cart);
    }
    return addLine(cart, item, cents);
  }
}
