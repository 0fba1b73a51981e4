import { compareBytes } from "../../../base/bytes/bytes.ts";
import type { Message } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import type { Position, Version } from "./key-history.ts";
import type { IndexReader } from "./key-index.ts";
import { type Steps, sortInSteps } from "./steps.ts";
import type { View } from "./view.ts";

/* Which versions a RangeRequest selects, and in which order. */

type Request = Message<"RangeRequest">;

/** The versions that a request selects at a position, and one beyond its limit if there is any. */
export function* select(view: View, request: Request, position: Position): Steps<Version[]> {
  const most = request.limit > 0 ? request.limit + 1 : Number.POSITIVE_INFINITY;
  if (request.sort_target !== "KEY") return (yield* sorted(view, request, position)).slice(0, most);
  const found: Version[] = [];
  visitInKeyOrder(view, request, position, (version) => found.push(version) < most);
  return found;
}

/** Calls `visit` for the versions that pass the filters, until it returns false. They descend if the request sorts keys so. */
export function visitInKeyOrder(
  { index }: View,
  request: Request,
  position: Position,
  visit: (version: Version) => boolean,
): void {
  const isDescending = request.sort_target === "KEY" && request.sort_order === "DESCEND";
  index.visit(request, position, isDescending, (version) => !passes(version, request) || visit(version));
}

function passes({ mod_revision, create_revision }: Version, request: Request): boolean {
  const { min_mod_revision, max_mod_revision, min_create_revision, max_create_revision } = request;
  return (
    mod_revision >= min_mod_revision &&
    (max_mod_revision === 0 || mod_revision <= max_mod_revision) &&
    create_revision >= min_create_revision &&
    (max_create_revision === 0 || create_revision <= max_create_revision)
  );
}

/** How many sorted ranges a peer caches for their later pages. */
const MAX_SORTED = 8;
const sortedRanges = new WeakMap<IndexReader, Map<string, readonly Version[]>>();

/** The versions that pass the filters, sorted by something other than the key. Ties are in key order. */
export function* sorted(view: View, range: Request, { revision, change }: Position): Steps<readonly Version[]> {
  const known = sortedRanges.getOrInsertComputed(view.index, () => new Map<string, readonly Version[]>());
  const name = encode("RangePageRequest", { range, revision, change }).toString("latin1");
  const versions = known.get(name) ?? (yield* sort(view, range, { revision, change }));
  // The first in the map is the least recently used.
  known.delete(name);
  if (known.size === MAX_SORTED) known.delete(known.keys().next().value as string);
  known.set(name, versions);
  return versions;
}

function* sort(view: View, request: Request, position: Position): Steps<Version[]> {
  const { sort_target, sort_order } = request;
  const versions: Version[] = [];
  visitInKeyOrder(view, request, position, (version) => versions.push(version) > 0);
  const sign = sort_order === "DESCEND" ? -1 : 1;
  if (sort_target === "VALUE") return yield* sortByValue(view, versions, sign);
  const field = sort_target === "VERSION" ? "version" : sort_target === "CREATE" ? "create_revision" : "mod_revision";
  return yield* sortInSteps(versions, (one, other) => sign * (one[field] - other[field]), view.meter);
}

function* sortByValue(view: View, versions: readonly Version[], sign: number): Steps<Version[]> {
  const withValues: { readonly version: Version; readonly value: Uint8Array }[] = [];
  for (const version of versions) {
    withValues.push({ version, value: view.value(version) });
    if (view.spendOnRead(version)) yield;
  }
  const inOrder = yield* sortInSteps(
    withValues,
    (one, other) => sign * compareBytes(one.value, other.value),
    view.meter,
  );
  return inOrder.map(({ version }) => version);
}
