import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { Description } from "../classes/description.ts";
import { mismatchWhileDecoding } from "../classes/mismatch.ts";
import { idIn, nameOf } from "../common/object-names.ts";
import { joinRows } from "../state/join-rows.ts";
import { WHOLE_KEY } from "../state/lines.ts";
import { decodeFields, parseWhole } from "../state/whole.ts";
import { ROW_PREFIX } from "../store/keys.ts";
import { pagesOf, rowsByObject } from "../store/records.ts";
import { ask, type Reader } from "./store-reads.ts";

/** An object as it is stored. */
export interface StoredFields {
  /** Its name in the store. */
  readonly object: string;
  readonly id: string;
  readonly rows: readonly (readonly [key: string, text: string])[];
  readonly version: number;
  readonly fields: object;
  /** Why one of its instances of a listed class does not fit that class. */
  readonly mismatch: string | undefined;
}

/**
 * Reads the objects of a class, without a constructor or `migrate`. It leaves out one that a codec cannot decode, or whose
 * rows a commit has changed between two pages.
 * @throws the errors of `Session`.
 */
export async function* storedFieldsOf(
  session: Reader,
  className: string,
  description: Description,
  options: Parameters<Reader["read"]>[1],
): AsyncGenerator<StoredFields> {
  const pages = pagesOf((query) => ask(session, query, options), ROW_PREFIX + nameOf(className, ""));
  for await (const { object, rows } of rowsByObject(pages)) {
    const stored = unlessThrown(() => {
      const whole = rows[0]?.[0] === WHOLE_KEY ? parseWhole(rows[0][1]) : joinRows(rows, object);
      let fields = {};
      const mismatch = mismatchWhileDecoding(description, () => {
        fields = decodeFields(whole, {}, description.classes);
      });
      return { object, id: idIn(object), rows, version: whole.version, fields, mismatch };
    });
    if (stored !== undefined) yield stored;
  }
}
