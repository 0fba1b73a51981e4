// counter.ts
export default class Counter {
  total = 0;
  apply(amount: number) {
    this.total += amount;
    return this.total;
  }
  query() {
    return this.total;
  }
  snapshot() {
    return Buffer.from(String(this.total));
  }
  restore(chunks: Iterable<Uint8Array>) {
    this.total = Number(Buffer.concat([...chunks]).toString());
  }
}
