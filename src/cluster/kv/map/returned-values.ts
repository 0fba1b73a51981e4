import { types } from "node:util";

// These numbers decide whether a logged transaction fails, so a change needs a new edition; see machine/release/edition.ts.
const MAX_BYTES = 16 << 20;
const ITEM_BYTES = 8;
/** A small object takes far more memory than its encoding. */
const OBJECT_BYTES = 64;

/** Limits the values that one transaction returns. Each is a decoded copy, so a short command could exhaust the heap. */
export class ReturnedValues {
  #count = 0;
  #bytes = 0;

  /** @throws Error if the values exceed the limit. A single one never does, so that every value can be read. */
  add(value: unknown): void {
    if (value === undefined) return;
    this.#count++;
    this.#bytes += bytesOf(value);
    if (this.#count === 1 || this.#bytes <= MAX_BYTES) return;
    throw new Error(
      `txn: the first ${this.#count} values in its results count as ${this.#bytes} bytes, expected at most ${MAX_BYTES}. ` +
        "Nothing was changed. Read fewer values in one transaction, or read them with get or scan and put their versions in checks",
    );
  }
}

/** Whether a command's result may hold values of the map, and so be far larger than the command. */
export function returnsValues(command: unknown): boolean {
  const op = (command as { op?: unknown } | null | undefined)?.op;
  return op === "get" || op === "cas" || op === "txn";
}

function bytesOf(value: unknown): number {
  if (typeof value === "string") return ITEM_BYTES + Buffer.byteLength(value);
  if (typeof value !== "object" || value === null) return ITEM_BYTES;
  if (types.isUint8Array(value)) return OBJECT_BYTES + value.byteLength;
  let bytes = OBJECT_BYTES;
  if (Array.isArray(value)) for (const item of value) bytes += bytesOf(item);
  else for (const [name, item] of Object.entries(value)) bytes += Buffer.byteLength(name) + bytesOf(item);
  return bytes;
}
