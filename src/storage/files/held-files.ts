import { type BigIntStats, statSync } from "node:fs";
import { RaftError } from "../../base/errors/errors.ts";
import { codeOf } from "./system-calls.ts";

/** The number of closed files examined per check. A large store has thousands, which are checked round-robin. */
const CLOSED_PER_CHECK = 64;
/** The errors that mean a path leads to no file. Any other error says nothing about the file. */
const GONE = new Set<unknown>(["ENOENT", "ENOTDIR", "ESTALE"]);

type Stamp = Pick<BigIntStats, "dev" | "ino" | "size">;

/**
 * The files that an open store relies on. Writes to a file that was deleted or replaced still succeed, and are lost
 * when it is closed, so the store has to compare its paths with the files that it holds. None of them ever shrinks.
 */
export class HeldFiles {
  readonly #open = new Map<string, Stamp>();
  /** Ordered by the time of their last check. */
  readonly #closed = new Map<string, Stamp>();

  /** Adds a file that the store has just opened. @throws file system errors. */
  opened(file: string): void {
    this.#closed.delete(file);
    this.#open.set(file, stampOf(file));
  }

  /** Adds a file that the store keeps without having it open. @throws file system errors. */
  closed(file: string): void {
    this.#closed.set(file, this.#open.get(file) ?? stampOf(file));
    this.#open.delete(file);
  }

  /** Forgets a closed file that the store removes. */
  removed(file: string): void {
    this.#closed.delete(file);
  }

  /** @throws RaftError `ERR_STORAGE_LOST` if a file was deleted, replaced or truncated. */
  check(): void {
    for (const [file, stamp] of this.#open) this.#open.set(file, checked(file, stamp));
    let left = Math.min(CLOSED_PER_CHECK, this.#closed.size);
    for (const [file, stamp] of this.#closed) {
      if (left-- === 0) break;
      const now = checked(file, stamp);
      this.#closed.delete(file);
      this.#closed.set(file, now);
    }
  }
}

/** The error for a file that was changed externally while the store was open. @param how for example "deleted". */
export function lostInUse(file: string, how: string): RaftError {
  return new RaftError("ERR_STORAGE_LOST", `${file} was ${how} while the store was in use`, { outcome: "unknown" });
}

function stampOf(file: string): Stamp {
  const { dev, ino, size } = statSync(file, { bigint: true });
  return { dev, ino, size };
}

/** @returns the file's current stamp. */
function checked(file: string, before: Stamp): Stamp {
  let now: Stamp;
  try {
    now = stampOf(file);
  } catch (error) {
    if (GONE.has(codeOf(error))) throw lostInUse(file, "deleted");
    return before;
  }
  if (now.dev !== before.dev || now.ino !== before.ino) throw lostInUse(file, "replaced");
  if (now.size < before.size) throw lostInUse(file, "truncated");
  return now;
}
