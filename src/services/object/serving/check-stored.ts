import { SINGLETON } from "../common/object-names.ts";
import { checkDataKind } from "../format/data-kind.ts";
import { checkIndexes } from "../indexes/upkeep.ts";
import type { LoadedClasses } from "../runner/load-classes.ts";
import type { Head } from "../store/protocol.ts";

/**
 * Checks that classes may open a store, by its answers to `FIRST_OBJECT` and `HEAD`.
 * @throws RaftError as {@link checkDataKind} and {@link checkIndexes} do.
 */
export function checkStored(classes: Pick<LoadedClasses, "descriptions">, first: readonly string[], head: Head): void {
  const isMany = !classes.descriptions.has(SINGLETON);
  checkDataKind(first, isMany);
  if (isMany) checkIndexes(classes, head);
}
