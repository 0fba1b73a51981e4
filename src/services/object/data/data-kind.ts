import { RaftError } from "../../../base/errors/errors.ts";
import { quote } from "../common/limits.ts";
import { SINGLETON } from "../common/object-names.ts";
import type { Query } from "../store/protocol.ts";

/** The query whose answer {@link checkDataKind} takes. */
export const FIRST_OBJECT: Query = { ask: "objects", prefix: "", after: undefined, limit: 1 };

/**
 * Refuses a store that the other of `open` and `replicate` wrote. Its data would be invisible, and seem lost.
 * @param isMany whether the caller is `open`.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function checkDataKind([first]: readonly string[], isMany: boolean): void {
  if (first === undefined || (first !== SINGLETON) === isMany) return;
  const message =
    first === SINGLETON
      ? "the data is that of replicate(). To use it with open(), export it with `flotilla objects <directory> --export <file>`, fill in the empty class and id of its lines, and --import them into a new directory"
      : `the data is that of open(), such as the object ${quote(first)}: use open(), or give replicate() a place of its own`;
  throw new RaftError("ERR_INVALID_OPTION", message);
}
