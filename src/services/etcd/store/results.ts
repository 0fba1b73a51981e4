import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import { EMPTY, fieldBytes, Gap, writer } from "../proto/protobuf-fields.ts";
import type { Position, Version } from "./key-history.ts";
import { sorted, visitInKeyOrder } from "./selection.ts";
import type { Steps } from "./steps.ts";
import type { View } from "./view.ts";

/*
 * The key-values of a response. A few are inlined. More are replaced by a gap, whose length is computed from the index
 * alone. The member fills it page by page, reading at the position in the history at which the request was executed. So
 * no step of a peer reads more than a page, and the whole response is never in memory.
 */

/** The approximate size of one answer of the state machine: a page of a range, or of a watch's events. */
export const ANSWER_BYTES = 1 << 20;
/** The cost of a key-value on top of its bytes, since reading many small ones is slow too. */
const OVERHEAD_BYTES = 256;

/**
 * The key-values for the versions that a request selects at a position.
 * @param tag the tag of their field in the response.
 */
export function resultsOf(
  view: View,
  versions: readonly Version[],
  range: Fields<"RangeRequest">,
  { revision, change }: Position,
  tag: number,
): (Uint8Array | Gap)[] {
  const keysOnly = range.keys_only === true;
  let bytes = 0;
  for (const version of versions) bytes += bytesOf(version, keysOnly);
  const cost = bytes + versions.length * OVERHEAD_BYTES;
  if (cost <= view.inlineBytes) {
    view.inlineBytes -= cost;
    return versions.map((version) => messageOf(view, version, keysOnly));
  }
  const gap = new Gap(bytes);
  view.gaps ??= [];
  view.gaps.push([gap, encode("RangePageRequest", { range, revision, change, tag, bytes })]);
  return [gap];
}

/**
 * The next page of a gap, and the request for the following one. The request's `bytes` is the length still to be read,
 * which implies the limit.
 * @throws EtcdError if the versions were purged.
 */
export function* rangePage(view: View, request: Message<"RangePageRequest">): Steps<Fields<"PageResponse">> {
  const { tag, offset } = request;
  const range = request.range as Message<"RangeRequest">;
  if (request.revision <= view.index.purged) throw refusal("compacted");
  const page: Version[] = [];
  let bytes = 0;
  const add = (version: Version) => {
    page.push(version);
    bytes += bytesOf(version, range.keys_only);
    return bytes < request.bytes && bytes + page.length * OVERHEAD_BYTES < ANSWER_BYTES;
  };
  if (range.sort_target === "KEY") visitInKeyOrder(view, range, request, add);
  else for (let all = yield* sorted(view, range, request), at = offset; add(all[at] as Version); at++);
  const rest = {
    range: restAfter(range, page.at(-1) as Version),
    bytes: request.bytes - bytes,
    offset: offset + page.length,
  };
  const next = rest.bytes > 0 ? encode("RangePageRequest", { ...request, ...rest }) : EMPTY;
  const messages = page.map((version) => messageOf(view, version, range.keys_only));
  writer.begin();
  writer.reserve(bytes);
  for (const message of messages.reverse()) writer.bytes(tag, message);
  return { data: writer.toBytes(), next };
}

/** The rest of a range that is sorted by key. Other orders continue by offset. */
function restAfter(range: Message<"RangeRequest">, { key }: Version): Message<"RangeRequest"> {
  if (range.sort_target !== "KEY") return range;
  return range.sort_order === "DESCEND" ? { ...range, range_end: key } : { ...range, key: `${key}\0` };
}

function bytesOf(version: Version, keysOnly: boolean): number {
  return fieldBytes(keysOnly ? withoutValue(version).length : version.bytes);
}

function messageOf(view: View, version: Version, keysOnly: boolean): Uint8Array {
  return keysOnly ? withoutValue(version) : view.message(version);
}

function withoutValue({ key, create_revision, mod_revision, version, lease }: Version): Uint8Array {
  return encode("KeyValue", { key, create_revision, mod_revision, version, lease });
}
