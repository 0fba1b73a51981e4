/**
 * A replicated class as a user may have written it. Stored logs name the code that has made them, and this is that code, so the file
 * never changes.
 */
export default class Ledger {
  static reads = ["all"];

  constructor(argument) {
    this.argument = argument;
    this.entries = new Map();
    this.marks = new Set();
    this.last = undefined;
    this.drawn = [];
    this.told = [];
  }

  enter(key, value) {
    this.entries.set(key, value);
    this.last = value;
  }

  strike(key) {
    return this.entries.delete(key);
  }

  mark(item) {
    this.marks.add(item);
  }

  /** Throws, so nothing is left of it. */
  fail() {
    this.entries.clear();
    this.last = "of a call that failed";
    throw new Error("it failed");
  }

  *announce(event) {
    yield event;
    this.last = event;
  }

  draw() {
    const drawn = [Date.now(), Math.random(), crypto.randomUUID()];
    this.drawn = [...this.drawn, drawn];
    return drawn;
  }

  /** Notes what the app was told by `draw`. Calls that are carried out again must draw the same. */
  tell(drawn) {
    this.told = [...this.told, drawn];
  }

  all() {
    const { argument, entries, marks, last, drawn, told } = this;
    return { argument, entries, marks, last, drawn, told };
  }
}
