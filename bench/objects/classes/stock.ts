/** Counters in a `Map`. */
export default class Stock {
  static readonly reads = ["count", "total"] as const;
  items = new Map<string, number>();

  receive(item: string, count: number): number {
    const total = this.count(item) + count;
    this.items.set(item, total);
    return total;
  }

  count(item: string): number {
    return this.items.get(item) ?? 0;
  }

  total(): number {
    return Array.from(this.items.values()).reduce((sum, count) => sum + count, 0);
  }
}
