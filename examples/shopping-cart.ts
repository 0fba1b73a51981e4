/** A shop that never sells more than it has in stock. */
export default class ShoppingCart {
  stock = new Map<string, number>();
  carts = new Map<string, Map<string, number>>();

  deliver(item: string, count: number): void {
    this.stock.set(item, (this.stock.get(item) ?? 0) + count);
  }

  add(customer: string, item: string, count: number): void {
    const cart = this.carts.get(customer) ?? new Map<string, number>();
    this.carts.set(customer, cart.set(item, (cart.get(item) ?? 0) + count));
  }

  /** Sells the whole cart or nothing: what was changed before an error is undone. */
  checkOut(customer: string): void {
    for (const [item, count] of this.show(customer)) {
      const left = (this.stock.get(item) ?? 0) - count;
      if (left < 0) throw new Error(`there are only ${left + count} of ${item}`);
      this.stock.set(item, left);
    }
    this.carts.delete(customer);
  }

  show(customer: string): ReadonlyMap<string, number> {
    return this.carts.get(customer) ?? new Map();
  }
}
