/** A long array in a field. */
export default class List {
  values: unknown[] = [];

  append(values: readonly unknown[]): void {
    this.values = [...this.values, ...values];
  }

  push(value: unknown): number {
    return this.values.push(value);
  }
}
