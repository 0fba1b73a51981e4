export class Product {
  static history = true;
  static reads = ["view"] as const;
  name = "";
  cents = 0;
  /** The number of items, by depot. */
  stock = new Map<string, number>();

  offer(name: string, cents: number): void {
    this.name = name;
    this.cents = cents;
  }

  setPrice(cents: number): void {
    this.cents = cents;
  }

  setStock(depot: string, count: number): void {
    if (count === 0) this.stock.delete(depot);
    else this.stock.set(depot, count);
  }

  view() {
    return { name: this.name, cents: this.cents, stock: this.stock };
  }
}
