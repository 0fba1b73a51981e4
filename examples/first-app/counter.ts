// counter.ts
export default class Counter {
  version = 1; // raise it when a command's meaning changes
  appliesSince = 1; // the oldest version whose logged commands this code can replay
  total = 0;
  apply(amount: number) {
    this.total += amount;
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
