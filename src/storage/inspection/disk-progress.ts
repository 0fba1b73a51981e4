import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

/** A longer read is split, so that its duration does not grow with the size of a value. */
const MAX_READ_BYTES = 1 << 20;

type Operation = (...args: unknown[]) => unknown;

/**
 * Calls `onAnswer` whenever a synchronous operation of `node:fs` has ended, in any module. A slow disk then differs
 * from a hung one, however many operations a step makes. Only for the reading process, which runs no app.
 */
export function observeDisk(onAnswer: () => void): void {
  const operations = fs as unknown as Record<string, Operation>;
  const apply = (operation: Operation, self: unknown, args: unknown[]) => {
    try {
      return operation.apply(self, args);
    } finally {
      onAnswer();
    }
  };
  for (const name of Object.keys(fs)) {
    const operation = name.endsWith("Sync") && operations[name];
    if (operation) operations[name] = new Proxy(operation, { apply });
  }
  fs.readSync = new Proxy(fs.readSync, { apply: readInPieces });
  syncBuiltinESMExports();
}

function readInPieces(read: typeof fs.readSync, _self: unknown, args: unknown[]): number {
  const [descriptor, buffer, offset, length, position] = args as [number, Uint8Array, number, number, unknown];
  if (!(length > MAX_READ_BYTES) || typeof position === "bigint") return Reflect.apply(read, fs, args);
  let done = 0;
  for (;;) {
    const at = typeof position === "number" && position >= 0 ? position + done : null;
    const count = read(descriptor, buffer, offset + done, Math.min(length - done, MAX_READ_BYTES), at);
    done += count;
    if (count < MAX_READ_BYTES || done === length) return done;
  }
}
