// counter.ts
export default class Counter {
  version = 1; // raise both numbers when a command's meaning changes,
  appliesSince = 1; // so that a start refuses to replay old commands by the new rules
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
