import type { Reply } from "../client.ts";
import type { Status } from "./connection.ts";
import { FIRST_SHORT_LEASE, type Request } from "./generator.ts";
import type { Fields } from "./wire.ts";

/* Every way in which our answers may differ from those of etcd 3.4.23, each with its reason. We follow current etcd. */

/** The status of a call, and its response if it has one. */
export interface Answer extends Status {
  readonly response?: Reply;
}

/** Requests that etcd 3.4 does not get. Those that we must refuse are sent to us alone, the others to nobody. The first match counts. */
interface Withheld {
  readonly reason: string;
  readonly applies: (request: Request, compactedRevision: number) => boolean;
  /** The status code with which we must refuse it. */
  readonly refusal?: number;
}

const INVALID_ARGUMENT = 3;
const INTERNAL = 13;

export const WITHHELD: readonly Withheld[] = [
  {
    reason: "3.4 panics at an unknown sort target and ignores an unknown sort order. Current etcd refuses both.",
    applies: (request) =>
      operationsOf(request, "request_range").some(
        ({ sort_order = 0, sort_target = 0 }) => sort_order < 0 || sort_order > 2 || sort_target < 0 || sort_target > 4,
      ),
    refusal: INVALID_ARGUMENT,
  },
  {
    reason:
      "etcd's check for duplicate keys takes the range end \\0 literally, and what it finds in a range that ends before " +
      "it starts depends on the shape of its interval tree. A put with ignore_value that slips through makes it panic.",
    applies: (request) =>
      operationsOf(request, "request_put").length > 0 &&
      operationsOf(request, "request_delete_range").some(({ key, range_end }) => range_end && range_end <= key),
  },
  {
    reason:
      "With a sort target and a limit but no sort order, etcd sorts only the first keys of the range. We sort all.",
    applies: (request) =>
      operationsOf(request, "request_range").some((range) => range.sort_target && !range.sort_order && range.limit > 0),
  },
  {
    reason:
      "When a read has a range end of zero bytes, etcd reads to the last key. In proto3 that equals no range end.",
    applies: (request) =>
      [...operationsOf(request, "request_range"), ...(request.fields["compare"] ?? [])].some(
        ({ range_end }) => range_end === "",
      ),
  },
  {
    reason: "3.4 panics when the permission is missing. Current etcd refuses the request.",
    applies: ({ method, fields: { perm } }) => method === "Auth/RoleGrantPermission" && perm === undefined,
    refusal: INVALID_ARGUMENT,
  },
  {
    reason: "3.4.23 grants a permission for an empty key or an empty range. Current etcd refuses it.",
    applies: ({ method, fields: { perm } }) =>
      method === "Auth/RoleGrantPermission" &&
      (perm.key === "" || (perm.range_end && perm.range_end !== "\0" && perm.range_end <= perm.key)),
    refusal: INVALID_ARGUMENT,
  },
  {
    reason: "3.4 lists what was granted to the role root. Since 3.5 it has one permission, for all keys.",
    applies: ({ method, fields: { role } }) => method === "Auth/RoleGet" && role === "root",
  },
  {
    reason: "3.4 takes a negative start revision for one in the past. Current etcd refuses the watcher.",
    applies: ({ fields: { create_request } }) => create_request?.start_revision < 0,
  },
  {
    reason:
      "etcd keeps the id of a watcher that a compaction has cancelled until the client cancels it too. We free it.",
    applies: ({ fields: { create_request } }, compactedRevision) =>
      create_request?.watch_id && create_request.start_revision < compactedRevision,
  },
];

/** Changes that are made to the answers of both sides before they are compared. */
const NORMALIZED: readonly { readonly reason: string; readonly apply: (answer: Answer, method: string) => Answer }[] = [
  {
    reason: "The text about a malformed message is that of Go's decoder.",
    apply: (answer, method) => (answer.code === INTERNAL && method === MALFORMED ? { ...answer, text: "" } : answer),
  },
  {
    reason: "The time that a lease has left depends on the clock, and etcd lists its keys in the order of a Go map.",
    apply: inResponse("Lease/LeaseTimeToLive", ({ TTL, keys }) => ({ TTL: Math.sign(TTL), keys: keys.toSorted() })),
  },
  {
    reason: "Short leases expire by the clock, and etcd lists leases by the time that they have left.",
    apply: inResponse("Lease/LeaseLeases", ({ leases }) => ({
      leases: leases
        .map(({ ID }: Reply) => ID)
        .filter((id: number) => id < FIRST_SHORT_LEASE || id > 2 ** 32)
        .sort(),
    })),
  },
  {
    reason:
      "When a role has several permissions that start at one key, etcd updates only the first in place. Granting " +
      "another again adds a second entry for its range. We keep one entry for each range.",
    apply: inResponse("Auth/RoleGet", ({ perm }) => ({
      perm: Object.fromEntries(perm.map(({ key, range_end, permType }: Reply) => [`${key} to ${range_end}`, permType])),
    })),
  },
];

/** Stands for the method in {@link normalized} when the request is malformed. */
export const MALFORMED = "malformed";

/** An answer without what may differ. */
export function normalized(answer: Answer, method: string): Answer {
  return NORMALIZED.reduce((result, { apply }) => apply(result, method), answer);
}

/**
 * Whether a watch event is compared. A compaction in 3.4 drops the deletions of its own revision, so that a watcher that starts
 * there misses them. Current etcd keeps them.
 */
export function isComparedEvent({ type, kv }: Reply, compactedRevision: number): boolean {
  return type !== 1 || Number(kv.mod_revision) !== compactedRevision;
}

function inResponse(name: string, change: (response: Reply) => object) {
  return (answer: Answer, method: string): Answer =>
    method === name && answer.response
      ? { ...answer, response: { ...answer.response, ...change(answer.response) } }
      : answer;
}

/** The operations of one kind in a request, at any depth and in both branches. */
function operationsOf({ method, fields }: Request, kind: string): Reply[] {
  const within = ({ success = [], failure = [] }: Fields): Reply[] =>
    [...success, ...failure].flatMap((one) => (one.request_txn ? within(one.request_txn) : (one[kind] ?? [])));
  return method === "KV/Range" && kind === "request_range" ? [fields] : within(fields);
}
