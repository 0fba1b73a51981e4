import { RaftError } from "../../../../base/errors/errors.ts";
import { isObject } from "../../../../base/is-object.ts";
import { invalidOption } from "../../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../../base/options/option-names.ts";
import { primitiveText } from "../../../../encoding/values/encoder.ts";
import { quote } from "../../common/limits.ts";
import type { Reversal } from "./reversal.ts";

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
  /** Set by `invertChanges` for a change of the history. With it, the patch restores the former state exactly, or is refused. */
  readonly takesBack?: Reversal | undefined;
}

/** A value, or the absence of one. Unlike an optional property, it tells that from `undefined` in the hash of an idempotency key. */
export type Optional = readonly [] | readonly [value: unknown];

/** A checked change. It has a `version` if it takes back an entry that has one. */
export type Edit = readonly [
  path: readonly [field: string, ...keys: unknown[]],
  before: Optional,
  after: Optional,
  version?: number,
];

const CHANGE = strictOptions<PatchChange>("patch: a change's ", {
  path: true,
  before: true,
  after: true,
  isOmitted: true,
  takesBack: true,
});

/**
 * The changes that take these back, for `patch`. It swaps `before` and `after`, and keeps an absent one absent, so that a
 * key that was added is removed rather than set to `undefined`. What was removed returns last, and in its order.
 * Pass the changes of an entry themselves: for copies of them, `patch` compares only the values.
 */
export function invertChanges(changes: readonly PatchChange[]): PatchChange[] {
  if (!Array.isArray(changes))
    throw invalidOption("invertChanges: changes", "an array, such as entry.changes", changes);
  const own: PatchChange[] = changes.flatMap(
    (change) => (change as { readonly recorded?: PatchChange[] }).recorded ?? change,
  );
  const removals = own.filter((change) => !("after" in change));
  const others = own.filter((change) => "after" in change);
  return [...others.reverse(), ...removals].map((change) => {
    const { before, after, takesBack: _takesBack, ...rest } = change;
    const { reversal } = change as { readonly reversal?: Reversal };
    return {
      ...rest,
      ...("after" in change && { before: after }),
      ...("before" in change && { after: before }),
      ...(reversal && { takesBack: reversal }),
    };
  });
}

/** Checks what can be checked without the object. @throws RaftError `ERR_INVALID_OPTION` */
export function editsOf(changes: readonly PatchChange[]): Edit[] {
  if (!Array.isArray(changes)) {
    throw new RaftError("ERR_INVALID_OPTION", "patch: changes: expected an array such as [{ path, before, after }]");
  }
  const edits = Array.from(changes, (change, at) => editOf(change, at, changes));
  checkDisjoint(edits.map(([path]) => path));
  return edits;
}

/** The error for the change at an index. */
export function invalidChange(at: number, problem: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `patch: changes[${at}]: ${problem}`);
}

/** The error for the change at an index, which does not fit the object as it is. @param title the object's name. */
export function conflictOf(at: number, path: Edit[0], title: string, problem: string, advice: string): RaftError {
  const subject = `${path.length > 1 ? "the path in " : ""}the field ${quote(path[0])} of ${title}`;
  return new RaftError(
    "ERR_PATCH_CONFLICT",
    `patch: changes[${at}]: ${subject} ${problem}. Nothing was changed; ${advice}`,
  );
}

function editOf(change: PatchChange, at: number, all: readonly PatchChange[]): Edit {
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
      `the history has omitted a value of the field ${quote(field)} for its size; take it from a backup, and leave out isOmitted`,
    );
  }
  if (!("before" in change || "after" in change)) throw invalidChange(at, "expected `before`, `after` or both");
  const { version, refusal } = change.takesBack ?? {};
  if (refusal !== undefined) {
    const advice = "call a method, or write a patch of your own";
    // An entry does not record which of its changes is the obstacle.
    const refused = all.filter((other) => other?.takesBack?.refusal === refusal);
    const fields = [...new Set(refused.map(({ path }) => quote(String(path?.[0]))))].join(", ");
    throw invalidChange(at, `the change to ${fields} cannot be taken back exactly: ${refusal}; ${advice}`);
  }
  const edit: Edit = [
    [field, ...keys],
    "before" in change ? [change.before] : [],
    "after" in change ? [change.after] : [],
  ];
  return version === undefined ? edit : [edit[0], edit[1], edit[2], version];
}

/** @throws RaftError `ERR_INVALID_OPTION` if one path equals or contains another. */
export function checkDisjoint(all: readonly (readonly unknown[])[]): void {
  // In the order of their texts, a path directly precedes those that it contains.
  const paths = all.map((path, at) => ({ at, text: `${path.map(primitiveText).join()},` }));
  paths.sort((one, other) => Number(one.text > other.text) - Number(one.text < other.text));
  for (const [rank, { at, text }] of paths.entries()) {
    const next = paths[rank + 1];
    if (next?.text.startsWith(text)) {
      throw invalidChange(next.at, `its path overlaps that of changes[${at}]; combine them, or make two patches`);
    }
  }
}
