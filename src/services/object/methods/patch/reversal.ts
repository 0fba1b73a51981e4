import { isObject } from "../../../../base/is-object.ts";
import { tagOf } from "../../../../encoding/values/decoder.ts";
import type { Json } from "../../../../encoding/values/format.ts";
import { INSTANCE_ID } from "../../state/rows.ts";
import type { StoredChange, StoredObstacle } from "../../store/history/format.ts";

/** What `patch` needs besides the values, to take a change of the history back exactly. */
export interface Reversal {
  /** The `version` of the object. Absent if the entry is from before flotilla recorded it, and checked sharing and order. */
  readonly version?: number | undefined;
  /** That of the entry, if `version` is above 0. The later entries then tell whether an older release has made the change. */
  readonly position?: number | undefined;
  /** Why the change cannot be taken back exactly, if that is known from its entry. */
  readonly refusal?: string | undefined;
}

export const REFUSALS = {
  sharing: "the call has changed a value that several places share, or which places share it",
  order: "the call has changed the order of fields, properties or keys in a way that the history does not record",
  lock: "a value was frozen or sealed, which a patch can neither restore nor undo",
  existence: "the call has created or deleted the object",
  migration: "it is a migration, and the object would keep its new version",
  reference: "a value refers to the object itself, which the history records as undefined",
  properties: "an array had named properties, which a patch cannot store",
} satisfies Record<StoredObstacle, string> & Record<string, string>;

/** The refusal for a change whose values would lose something as the arguments of a patch. */
export function lossIn([, before, after]: StoredChange): string | undefined {
  const [loss] = lossesOf(before);
  // `after` is compared but not stored, so only a lost reference matters.
  return loss ?? [...lossesOf(after)].find((other) => other === REFUSALS.reference);
}

function* lossesOf(json: Json): Generator<string> {
  if (!isObject(json)) return;
  const { $: kind, of, lock, length = 0 } = tagOf(json);
  if (kind === "ref" && of === INSTANCE_ID) yield REFUSALS.reference;
  if (lock !== undefined) yield REFUSALS.lock;
  const parts = isObject(of) ? Object.values(of) : [];
  if (kind === "sparse" && parts.length > length) yield REFUSALS.properties;
  for (const part of parts) if (isObject(part)) yield* lossesOf(part);
}
