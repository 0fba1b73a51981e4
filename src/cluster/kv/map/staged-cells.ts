import type { Cell, WritableCells } from "./cells.ts";

/** Buffers a transaction's changes until `release`. The transaction's own reads see them at once. */
export class StagedCells implements WritableCells {
  readonly #cells: WritableCells;
  readonly #written = new Map<string, { readonly cell: Cell | undefined; readonly isRenewal: boolean }>();
  #deletedVersion: number | undefined;

  constructor(cells: WritableCells) {
    this.#cells = cells;
  }

  get deletedVersion(): number {
    return Math.max(this.#deletedVersion ?? 0, this.#cells.deletedVersion);
  }

  set deletedVersion(version: number) {
    this.#deletedVersion = version;
  }

  get(key: string): Cell | undefined {
    const written = this.#written.get(key);
    return written === undefined ? this.#cells.get(key) : written.cell;
  }

  set(key: string, cell: Cell | undefined, isRenewal = false): void {
    this.#written.set(key, { cell, isRenewal: isRenewal && this.#written.get(key)?.isRenewal !== false });
  }

  /** Applies the buffered changes. */
  release(): void {
    if (this.#deletedVersion !== undefined) this.#cells.deletedVersion = this.#deletedVersion;
    for (const [key, { cell, isRenewal }] of this.#written) {
      // A key that the transaction has both created and deleted has not changed.
      if (cell !== undefined || this.#cells.get(key) !== undefined) this.#cells.set(key, cell, isRenewal);
    }
  }
}
