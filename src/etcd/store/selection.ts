import { reportProgress } from "../../machine/command-clock.ts";
import type { Message } from "../proto/messages.ts";
import type { Position, Version } from "./key-history.ts";
import type { View } from "./view.ts";

/* Which versions a RangeRequest selects, and in which order. */

type Request = Message<"RangeRequest">;

/** The versions that a request selects at a position, and one beyond its limit if there is any. */
export function select(view: View, request: Request, position: Position): Version[] {
  const most = request.limit > 0 ? request.limit + 1 : Number.POSITIVE_INFINITY;
  if (request.sort_target !== "KEY") return sorted(view, request, position).slice(0, most);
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

/** The versions that pass the filters, by another order than that of their keys. Equal ones are in the order of their keys. */
export function sorted(view: View, request: Request, position: Position): Version[] {
  const { sort_target, sort_order } = request;
  const versions: Version[] = [];
  visitInKeyOrder(view, request, position, (version) => versions.push(version) > 0);
  const sign = sort_order === "DESCEND" ? -1 : 1;
  if (sort_target === "VALUE") return sortedByValue(view, versions, sign);
  const field = sort_target === "VERSION" ? "version" : sort_target === "CREATE" ? "create_revision" : "mod_revision";
  return versions.sort((one, other) => sign * (one[field] - other[field]));
}

function sortedByValue(view: View, versions: readonly Version[], sign: number): Version[] {
  const withValue = (version: Version) => {
    reportProgress();
    return { version, value: view.value(version) };
  };
  return versions
    .map(withValue)
    .sort((one, other) => sign * Buffer.compare(one.value, other.value))
    .map(({ version }) => version);
}
