import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { LEASE, leaseKey } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/*
 * The replicated part of leases: their ids, granted TTLs and keys. `lessor.ts` times them, and revokes those that
 * expire.
 */

/** The most leases in a response of {@link leasesPart}. */
const PART = 2_000;

export function leaseGrant(
  { index, state }: Transaction,
  { ID, TTL }: Message<"LeaseGrantRequest">,
): Fields<"LeaseGrantResponse"> {
  if (index.leases.has(ID)) throw refusal("leaseExists");
  state.put(leaseKey(ID), TTL);
  index.leases.set(ID, { ID, TTL, keys: new Set() });
  return { ID, TTL };
}

/** Deletes the keys of a lease too, all in one revision. */
export function leaseRevoke(
  transaction: Transaction,
  { ID }: Message<"LeaseRevokeRequest">,
): Fields<"LeaseRevokeResponse"> {
  const { index, state } = transaction;
  const lease = index.leases.get(ID);
  if (lease === undefined) throw refusal("leaseNotFound");
  for (const key of [...lease.keys].sort()) transaction.delete(key);
  state.delete(leaseKey(ID));
  index.leases.delete(ID);
  index.revocations++;
  return {};
}

/** Omits the remaining time. A lease that does not exist has the TTL -1. */
export function leaseTimeToLive(
  { index }: View,
  { ID, keys }: Message<"LeaseTimeToLiveRequest">,
): Fields<"LeaseTimeToLiveResponse"> {
  const lease = index.leases.get(ID);
  if (lease === undefined) return { ID, TTL: -1 };
  return { ID, grantedTTL: lease.TTL, keys: keys ? [...lease.keys].sort() : [] };
}

export function leaseLeases({ index }: View): Fields<"LeaseLeasesResponse"> {
  return { leases: Array.from(index.leases.keys(), (ID) => ({ ID })) };
}

/** The TTL that a renewal gives a lease; 0 when there is none. The renewal itself is not replicated. */
export function leaseKeepAlive(
  { index }: View,
  { ID }: Message<"LeaseKeepAliveRequest">,
): Fields<"LeaseKeepAliveResponse"> {
  return { ID, TTL: index.leases.get(ID)?.TTL ?? 0 };
}

/** What a member needs to decide whether it may renew leases locally. */
export function revocations({ index }: View): Fields<"RevocationsResponse"> {
  return { count: index.revocations, isAuthEnabled: index.isAuthEnabled };
}

/** A page of the leases from an id on, in the order of the unsigned ids. `next`: where the next page begins; 0 after the last. */
export function leasesPart({ state }: View, { from }: Message<"LeasesPartRequest">): Fields<"LeasesPartResponse"> {
  const leases: Message<"StoredLease">[] = [];
  for (const [key, TTL] of state.entries({ prefix: LEASE, from: leaseKey(from) })) {
    // The digit after the prefix is the length of the id.
    const ID = BigInt(`0x${key.slice(LEASE.length + 1)}`);
    if (leases.length === PART) return { leases, next: ID };
    leases.push({ ID, TTL: TTL as number });
  }
  return { leases };
}
