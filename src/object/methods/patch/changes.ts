import { RaftError } from "../../../base/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { strictOptions } from "../../../base/option-names.ts";
import { primitiveText } from "../../values/encoder.ts";

// The errors of a patch quote neither values nor keys. Those are personal data, and a log is beyond the reach of `erase`.

/** A change that `patch` makes. Each {@link FieldChange} of the history is one. */
export interface PatchChange {
  /** A field, and then any number of properties, array indexes, or primitive keys of a `Map` or `Set`. */
  readonly path: readonly unknown[];
  /** What the path must have now, compared by value. Leave it out if the path must be absent. `undefined` also matches that. */
  readonly before?: unknown;
  /** The new value; true for an item of a `Set`. Leave it out to remove the path. `undefined` is stored like any value. */
  readonly after?: unknown;
  /** A change with this mark is refused, since a value is unknown. */
  readonly isOmitted?: boolean | undefined;
}

/** A value, or the absence of one. Unlike an optional property, it tells that from `undefined` in the hash of an idempotency key. */
export type Optional = readonly [] | readonly [value: unknown];

/** A checked change. No path of a patch equals or contains another. */
export type Edit = readonly [path: readonly [field: string, ...keys: unknown[]], before: Optional, after: Optional];

const CHANGE = strictOptions<PatchChange>("patch: a change's ", {
  path: true,
  before: true,
  after: true,
  isOmitted: true,
});

/**
 * The changes that take these back, for `patch`. It swaps `before` and `after`, and keeps an absent one absent, so that a
 * key that was added is removed rather than set to `undefined`.
 */
export function invertChanges(changes: readonly PatchChange[]): PatchChange[] {
  return changes.toReversed().map((change) => {
    const { before, after, ...rest } = change;
    return { ...rest, ...("after" in change && { before: after }), ...("before" in change && { after: before }) };
  });
}

/** Checks what can be checked without the object. @throws RaftError `ERR_INVALID_OPTION` */
export function editsOf(changes: readonly PatchChange[]): Edit[] {
  if (!Array.isArray(changes)) {
    throw new RaftError("ERR_INVALID_OPTION", "patch: changes: expected an array such as [{ path, before, after }]");
  }
  const edits = Array.from(changes, editOf);
  checkDisjoint(edits);
  return edits;
}

/** The error for the change at an index. */
export function invalidChange(at: number, problem: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `patch: changes[${at}]: ${problem}`);
}

function editOf(change: PatchChange, at: number): Edit {
  if (!isObject(change) || Array.isArray(change)) throw invalidChange(at, "expected { path, before, after }");
  CHANGE.check(change);
  const [field, ...keys] = Array.isArray(change.path) ? change.path : [];
  if (typeof field !== "string" || keys.some((key) => Object(key) === key || typeof key === "symbol")) {
    throw invalidChange(
      at,
      'path: expected an array of a field and primitive keys, such as ["phone"] or ["stock", "Lyon"]',
    );
  }
  if (change.isOmitted) {
    throw invalidChange(
      at,
      "the history has omitted a value for its size; take it from a backup, and leave out isOmitted",
    );
  }
  if (!("before" in change || "after" in change)) throw invalidChange(at, "expected `before`, `after` or both");
  return [[field, ...keys], "before" in change ? [change.before] : [], "after" in change ? [change.after] : []];
}

/** In the order of their texts, a path directly precedes those that it contains. */
function checkDisjoint(edits: readonly Edit[]): void {
  const paths = edits.map(([path], at) => ({ at, text: `${path.map(primitiveText).join()},` }));
  paths.sort((one, other) => Number(one.text > other.text) - Number(one.text < other.text));
  for (const [rank, { at, text }] of paths.entries()) {
    const next = paths[rank + 1];
    if (next?.text.startsWith(text)) {
      throw invalidChange(next.at, `its path overlaps that of changes[${at}]; combine them, or make two patches`);
    }
  }
}
