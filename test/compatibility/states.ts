import type { EtcdCommand, EtcdQuery } from "../../src/services/etcd/machine.ts";
import { type Fields, METHODS, type RequestOf } from "../../src/services/etcd/proto/messages.ts";
import { encode } from "../../src/services/etcd/proto/protobuf.ts";

// What the stored directories with a replicated object and with etcd's state hold. `make-states.ts` writes it and
// `states.slow.test.ts` expects it, so it never changes. A later version may only add content of another kind, in
// directories of its own.

/** The types of `ledger.js`. */
export declare class Ledger {
  static readonly reads: readonly ["all"];
  constructor(argument: unknown);
  enter(key: unknown, value: unknown): void;
  strike(key: unknown): boolean;
  mark(item: unknown): void;
  fail(): void;
  announce(event: unknown): Generator<unknown, void>;
  draw(): unknown;
  tell(drawn: unknown): void;
  all(): { readonly drawn: readonly unknown[]; readonly told: readonly unknown[] };
}

/** The types of `spinner.js`. */
export declare class Spinner {
  static readonly reads: readonly ["all"];
  add(item: string): void;
  spin(): void;
  all(): string[];
}

export const SPINNER: URL = new URL("spinner.js", import.meta.url);
export const LEDGER: URL = new URL("ledger.js", import.meta.url);
export const ARGUMENT = { name: "ledger", limits: [1, -1.5, null] };

/** One of each kind that a field may hold. */
const VALUES: readonly unknown[] = [
  "text €𝄞",
  -1.5,
  Number.POSITIVE_INFINITY,
  true,
  null,
  undefined,
  7n,
  -(2n ** 80n),
  new Date(Date.UTC(2026, 0, 2)),
  new Uint8Array([0, 255]),
  new Float64Array([1.5, -0.25]),
  { nested: [{ deep: new Map([["a", new Set([1, "b"])]]) }], "\0": "Map", of: [] },
];
const KEYS: readonly unknown[] = ["key", 1, 1n, true, null, undefined];
const EVENTS = ["first", { second: 2n }];

/** Calls the methods of a ledger. What it holds then is `LEDGER_STATE`. */
export async function fillLedger(
  ledger: {
    [Name in "enter" | "strike" | "mark" | "fail" | "announce"]: (
      ...given: Parameters<Ledger[Name]>
    ) => Promise<unknown>;
  },
): Promise<void> {
  await ledger.enter("struck", 1);
  // Together, so that some of them share an entry of the log.
  const calls = [
    ...VALUES.map((value, at) => ledger.enter(at, value)),
    ...KEYS.map((key) => ledger.mark(key)),
    ledger.strike("struck"),
    ledger.fail().catch(() => {}),
    ...EVENTS.map((event) => ledger.announce(event)),
  ];
  await Promise.all(calls);
}

export const LEDGER_STATE = {
  argument: ARGUMENT,
  entries: new Map<unknown, unknown>(VALUES.entries()),
  marks: new Set(KEYS),
  last: EVENTS[1],
};
/**
 * The keys of the entries with typed arrays. Up to 1e97b49 no snapshot could be taken of a `Map` with such entries, so `stop()`
 * left the calls in the log. Ledgers that are called "stopped" are without them.
 */
export const KEYS_OF_BYTES = VALUES.flatMap((value, at) => (ArrayBuffer.isView(value) ? [at] : []));
export const LEDGER_EVENTS = EVENTS.map((event, at) => ({ event, position: at + 1 }));

const latin1 = (text: string) => Buffer.from(text, "latin1");

function request<Name extends EtcdCommand[0] | EtcdQuery[0]>(name: Name, fields: Fields<RequestOf<Name>>) {
  return [name, encode<RequestOf<Name>>(METHODS[name][0], fields), null] as const;
}

/** Keys with a history that is compacted in part, leases, and users. */
export const ETCD_COMMANDS: readonly EtcdCommand[] = [
  request("LeaseGrant", { ID: 7n, TTL: 600 }),
  ...["1", "2", "3"].map((value) => request("Put", { key: "counted", value: latin1(value) })),
  request("Put", { key: "leased", value: latin1("\0\xff"), lease: 7n }),
  request("Put", { key: "deleted", value: latin1("gone") }),
  request("DeleteRange", { key: "deleted" }),
  request("Txn", {
    compare: [{ key: "counted", target: "VERSION", result: "EQUAL", version: 3 }],
    success: [{ request_put: { key: "\xff", value: latin1("a") } }, { request_delete_range: { key: "no such key" } }],
    failure: [{ request_put: { key: "never" } }],
  }),
  request("Compact", { revision: 3 }),
  request("Purge", {}),
  request("RoleAdd", { name: "reader" }),
  request("RoleGrantPermission", { name: "reader", perm: { permType: "READ", key: "a", range_end: "b" } }),
  ...["root", "reader"].map((name) => request("UserAdd", { name, hashedPassword: `the hash of ${name}` })),
  request("RoleAdd", { name: "root" }),
  ...["root", "reader"].map((name) => request("UserGrantRole", { user: name, role: name })),
  request("AuthEnable", {}),
];

export const ETCD_QUERIES: readonly EtcdQuery[] = [
  request("Range", { key: "\0", range_end: "\0" }),
  request("Range", { key: "\0", range_end: "\0", revision: 4 }),
  request("Changes", { key: "\0", range_end: "\0", start_revision: 4, prev_kv: true }),
  request("LeaseLeases", {}),
  request("LeaseTimeToLive", { ID: 7n, keys: true }),
  request("AuthStatus", {}),
  request("Authenticate", { name: "reader" }),
  request("UserList", {}),
  request("UserGet", { name: "reader" }),
  request("RoleGet", { role: "reader" }),
];

/** The prefixes of objects in etcd: a ledger whose host was stopped, one whose host was killed, and a spinner that hangs. */
export const OBJECT_PREFIXES = { stopped: "stopped/", killed: "killed/", hanging: "hanging/" } as const;

export const HOSTS_PREFIX = "stored/";
/** The first two are in a state, and the others in the log. */
export const HOSTS_COMMANDS = ["a", "b", "c", "d"].map((value) => ({ op: "append", key: "text", value }));
