// counter.ts
export default class Counter {
  static module = import.meta.url; // each peer's thread loads it
  state = { total: 0 };
  apply(amount: number) {
    return (this.state.total += amount);
  }
  query() {
    return this.state.total;
  }
}
