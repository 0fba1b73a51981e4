import { readFileSync, statSync } from "node:fs";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { RaftError } from "../../base/errors/errors.ts";

/** A file that a flag names. */
export class FlagFile {
  readonly #flag: string;
  readonly #path: string;
  /** The content of a pipe, which can be read only once. */
  #piped: Buffer | undefined;

  constructor(flag: string, path: string) {
    this.#flag = flag;
    this.#path = path;
  }

  /** @throws as {@link check} does. */
  read(): Buffer {
    return this.check(() => {
      if (this.#piped === undefined && !statSync(this.#path).isFile()) this.#piped = readFileSync(this.#path);
      return this.#piped ?? readFileSync(this.#path);
    });
  }

  /** Runs `action`. @throws RaftError `ERR_INVALID_OPTION` with the flag and the path, if `action` throws. */
  check<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw new RaftError("ERR_INVALID_OPTION", `${this} cannot be used: ${(error as Error).message}`);
    }
  }

  toString(): string {
    return `--${this.#flag} ${this.#path}`;
  }
}

/**
 * Returns a function that reads the files and returns their value, which is parsed again only if they have changed.
 * Reading by path on demand follows renames and symbolic links, and needs no timer or watcher. While the files are
 * invalid, the function returns the last valid value, and warns once for each cause.
 * @throws what `read` and `parse` throw, if the files are invalid now.
 */
export function reloading<const Files extends readonly Buffer[], T>(
  read: () => Files,
  parse: (files: Files, previous: T | undefined) => T,
  warn: (message: string) => void,
): () => T {
  let parsed = read();
  let value = parse(parsed, undefined);
  let warned: string | undefined;
  return () => {
    try {
      const files = read();
      const hasChanged = files.some((file, at) => parsed[at] === undefined || !equalBytes(parsed[at], file));
      if (hasChanged) value = parse(files, value);
      parsed = files;
      warned = undefined;
    } catch (error) {
      const { message } = error as Error;
      if (message !== warned) warn(`${message}; the last valid version stays in use`);
      warned = message;
    }
    return value;
  };
}
