import { SortedKeys } from "../../base/sorted-keys.ts";

/** A change of one key in the table `machine`. An undefined value removes the key. */
export interface KeyChange {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

/** The latest change of each key in the table `machine`. Only the journals of earlier versions have such changes. */
export class MachineChanges {
  readonly #changes = new Map<string, Uint8Array | undefined>();
  /**
   * The changed keys in order. They are sorted when the order is first needed, and kept sorted from then on, since
   * sorting them for each page would take most of the time.
   */
  #sorted: SortedKeys | undefined;

  get size(): number {
    return this.#changes.size;
  }

  has(key: string): boolean {
    return this.#changes.has(key);
  }

  get(key: string): Uint8Array | undefined {
    return this.#changes.get(key);
  }

  set(key: string, value: Uint8Array | undefined): void {
    if (this.#sorted !== undefined && !this.#changes.has(key)) this.#sorted.add(key);
    this.#changes.set(key, value);
  }

  clear(): void {
    this.#changes.clear();
    this.#sorted = undefined;
  }

  /** All changes, in the order in which their keys were first changed. */
  *[Symbol.iterator](): Iterator<KeyChange> {
    for (const [key, value] of this.#changes) yield { key, value };
  }

  /**
   * The changes of the keys from `from` up to, but not including, `to`, in order. Do not change anything during the
   * iteration.
   */
  *between(from: string, to: string): Generator<KeyChange, void> {
    if (this.#changes.size === 0) return;
    this.#sorted ??= new SortedKeys(this.#changes.keys());
    for (const key of this.#sorted.from(from)) {
      if (key >= to) return;
      yield { key, value: this.#changes.get(key) };
    }
  }

  /** Copies the changes and their values. */
  copy(): MachineChanges {
    const copy = new MachineChanges();
    for (const { key, value } of this) copy.set(key, value && new Uint8Array(value));
    return copy;
  }
}
