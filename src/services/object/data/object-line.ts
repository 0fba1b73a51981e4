import { classIn, idIn } from "../common/object-names.ts";
import { toLarge } from "../state/convert.ts";
import { joinRows } from "../state/join-rows.ts";
import { type Lines, WHOLE_KEY } from "../state/lines.ts";
import { SMALL_LENGTH, SmallState } from "../state/small-state.ts";
import { parseWhole } from "../state/whole.ts";
import type { Address, ObjectLine } from "./lines.ts";
import { STAND_INS } from "./stand-ins.ts";

// Converts between the rows of an object and its line, which does not show how the fields are divided into rows.

/** The rows may be longer than those that were exported, so check-size.ts limits the data instead. */
const RULES = { classes: STAND_INS, maxLength: Number.POSITIVE_INFINITY };

export function addressOf(object: string): Address {
  return { class: classIn(object), id: idIn(object) };
}

/** The line of an object. @param rows all its keys and texts, in the order of the keys. */
export function lineOfRows(object: string, rows: readonly (readonly [key: string, text: string])[]): ObjectLine {
  const [key, text = ""] = rows[0] ?? [];
  const whole = key === WHOLE_KEY ? parseWhole(text) : joinRows(rows, object);
  const { version, compatibleSince, fields, shared, declared } = whole;
  const versions = { version, ...(compatibleSince !== undefined && { compatibleSince }) };
  return { type: "object", ...addressOf(object), ...versions, fields, ...(shared && { shared }), declared };
}

/**
 * The rows of a checked line, which is consumed. They are encoded as a call would encode them: a method in `reads`
 * would treat any other text as a change.
 * @throws TypeError if a value cannot be stored.
 */
export function rowsOfLine(line: ObjectLine): Lines {
  const small = SmallState.of(line, {}, RULES);
  return (small.length > SMALL_LENGTH ? toLarge(small.text, {}, RULES) : small).seal();
}
