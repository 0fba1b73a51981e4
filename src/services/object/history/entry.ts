import type { Classes } from "../../../encoding/values/classes.ts";
import { decodeCopy } from "../../../encoding/values/copy.ts";
import { classIn, idIn } from "../common/object-names.ts";
import { lossIn, REFUSALS, type Reversal } from "../methods/patch/reversal.ts";
import {
  type EntryBody,
  OMITTED,
  type StoredChange,
  type StoredEntry,
  type StoredValue,
  TAKE_BACK,
} from "../store/history/format.ts";
import { DecodeError } from "../values/decode-error.ts";

/** What one call has done to one object. */
export interface HistoryEntry {
  /**
   * The entry's place among those of all classes. Pass it to `changes` as `after` to resume after this entry. Positions ascend,
   * and after a restore or an import they continue at a much higher safe integer.
   */
  readonly position: number;
  /** When the call was committed, by the clock of the process that ran it. */
  readonly at: Date;
  /** The id of the object. */
  readonly id: string;
  readonly kind: "created" | "changed" | "deleted" | "erased";
  /** The option `by` of the call. Absent if it had none, and for timers, callbacks and migrations. */
  readonly by?: string;
  /** The outermost call. Besides the class's methods, `method` may be "patch", "delete", "erase" or "migrate". */
  readonly call: { readonly class: string; readonly id: string; readonly method: string };
  /** Present if the call is a `patch` that has taken an entry back with `invertChanges`. */
  readonly isTakeBack?: true;
  /** It has every field in a deletion and, unless `changedOnly` is set, in an object's first entry. An erasure has none. */
  readonly changes: readonly FieldChange[];
}

/** A change to a stored field. The values are copies. */
export interface FieldChange {
  /** The field. It is followed by a key if the field is a `Map` or a `Set` before and after, and the key is a primitive. */
  readonly path: readonly [field: string, key?: unknown];
  /** Absent where there was no value. The values of a `Set` are true. */
  readonly before?: unknown;
  readonly after?: unknown;
  /** Present if `before` or `after` is left out because it has more than 64 KiB. */
  readonly isOmitted?: true;
  /** What `invertChanges` passes on to `patch`. It is not enumerable, so a copy of the change lacks it. */
  readonly reversal?: Reversal;
}

/** @param changedOnly whether to ignore its baseline. @throws DecodeError */
export function decodeEntry(
  className: string,
  position: number,
  stored: StoredEntry,
  classes: Classes,
  changedOnly = false,
): HistoryEntry {
  const [id, at, kind, body, baseline] = stored;
  const [by, caller, recorded, own, version, obstacle]: EntryBody = JSON.parse(body);
  const isTakeBack = recorded === TAKE_BACK;
  const method = isTakeBack ? "patch" : recorded;
  const call =
    caller === null ? { class: className, id, method } : { class: classIn(caller), id: idIn(caller), method };
  const reason = kind !== "changed" ? "existence" : method === "migrate" ? "migration" : obstacle;
  const decode = (change: StoredChange) => {
    // Decoding consumes the JSON.
    const refusal = reason === undefined ? lossIn(change) : REFUSALS[reason];
    const reversal: Reversal = { version, refusal, ...(Boolean(version) && { position }) };
    return Object.defineProperty(decodeChange(change, classes), "reversal", { value: reversal });
  };
  try {
    const changes =
      baseline === undefined || changedOnly ? own.map(decode) : withBaseline(own.map(decode), baseline, decode);
    return {
      position,
      at: new Date(at),
      id,
      kind,
      ...(by !== null && { by }),
      call,
      ...(isTakeBack && { isTakeBack }),
      changes,
    };
  } catch (cause) {
    throw new DecodeError("entry", { class: className, id, position }, cause);
  }
}

function decodeChange([field, before, after, ...key]: StoredChange, classes: Classes): FieldChange {
  const isKept = (value: StoredValue) => value !== null && value !== OMITTED;
  return {
    path: key.length === 0 ? [field] : [field, decodeCopy(key, classes)],
    ...(isKept(before) && { before: decodeCopy(before, classes) }),
    ...(isKept(after) && { after: decodeCopy(after, classes) }),
    ...((before === OMITTED || after === OMITTED) && { isOmitted: true }),
  };
}

/**
 * Completes the changes of an object's first entry, so that they have every field as a whole. A field that it
 * adds has the hidden property `recorded`: the changes that it stands for, which `invertChanges` takes in its place.
 */
function withBaseline(
  changes: readonly FieldChange[],
  baseline: string,
  decode: (change: StoredChange) => FieldChange,
): FieldChange[] {
  // Decoding consumes the JSON, and `after` must share nothing with `before`.
  const [fields, copies]: StoredChange[][] = [JSON.parse(baseline), JSON.parse(baseline)];
  const byField = new Map<string, FieldChange[]>();
  for (const change of changes) byField.get(change.path[0])?.push(change) ?? byField.set(change.path[0], [change]);
  const existing = (fields ?? []).flatMap(([field, before], at) => {
    const own = byField.get(field) ?? [];
    byField.delete(field);
    if (own[0]?.path.length === 1) return own;
    const isComplete = own.every(({ isOmitted }) => !isOmitted);
    const whole = decode([field, before, isComplete ? (copies?.[at]?.[1] ?? null) : OMITTED]);
    Object.defineProperty(whole, "recorded", { value: whole.isOmitted ? [] : own });
    // Without the whole value, the changes to its keys are all that tells what the call has done.
    if (whole.isOmitted) return [whole, ...own];
    for (const change of own) applyTo(whole.after as Map<unknown, unknown> | Set<unknown>, change);
    return whole;
  });
  return [...existing, ...[...byField.values()].flat()];
}

function applyTo(collection: Map<unknown, unknown> | Set<unknown>, change: FieldChange): void {
  const [, key] = change.path;
  if (!("after" in change)) collection.delete(key);
  else if (collection instanceof Map) collection.set(key, change.after);
  else collection.add(key);
}
