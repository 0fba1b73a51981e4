// counter.ts
export default class Counter {
  static module = import.meta.url; // each peer's thread loads it
  state = { total: 0 };
  apply(amount: number) {
    this.state.total += amount;
    return this.state.total;
  }
  query(_query: "total") {
    return this.state.total;
  }
}
