/** A replicated class with a method that never returns. Stored logs name this code, so the file never changes. */
export default class Spinner {
  static reads = ["all"];

  items = [];

  add(item) {
    this.items = [...this.items, item];
  }

  spin() {
    for (;;);
  }

  all() {
    return this.items;
  }
}
