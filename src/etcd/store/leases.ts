import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { leaseKey } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/*
 * The replicated part of leases: which there are, for how long they were granted, and their keys. `lessor.ts` measures their time, and revokes
 * those that expire.
 */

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

/** Without the time that is left. A lease that is not there has the TTL -1. */
export function leaseTimeToLive(
  { index }: View,
  { ID, keys }: Message<"LeaseTimeToLiveRequest">,
): Fields<"LeaseTimeToLiveResponse"> {
  const lease = index.leases.get(ID);
  if (lease === undefined) return { ID, TTL: -1 };
  return { ID, grantedTTL: lease.TTL, keys: keys ? [...lease.keys].sort() : [] };
}

export function leaseLeases({ index }: View): Fields<"LeaseLeasesResponse"> {
  return { leases: [...index.leases.values()].map(({ ID }) => ({ ID })) };
}
