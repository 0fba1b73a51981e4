// The releases of one class, for docs/objects/migrations.md. In an app, each of them is simply `Order`.

export class Original {
  static reads = ["due"] as const;
  total = 0;

  add(price: number): void {
    this.total += price;
  }
  due(): number {
    return this.total;
  }
}

export class Expanded {
  static version = 1;
  static compatibleSince = 0;
  static reads = ["due"] as const;
  amount = 0;
  total = 0; // only for the previous release

  migrate(): void {
    this.amount = this.total;
  }
  add(price: number): void {
    this.amount += price;
    this.total = this.amount;
  }
  due(): number {
    return this.amount;
  }
}

export class Contracted {
  static version = 1;
  static reads = ["due"] as const;
  amount = 0;

  migrate(from: number, old: { total: number }): void {
    if (from < 1 && "total" in old) this.amount = old.total;
  }
  add(price: number): void {
    this.amount += price;
  }
  due(): number {
    return this.amount;
  }
}

export class Reverted extends Original {
  static version = 2;
  static compatibleSince = 0;

  migrate(from: number, old: { amount: number }): void {
    if (from === 1) this.total = old.amount;
  }
}
