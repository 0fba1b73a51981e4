import { randomBytes, randomInt } from "node:crypto";
import { decode, encode } from "../../src/services/etcd/proto/protobuf.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import type { Client } from "../etcd-large/client.ts";

/** Marks what a run writes to an etcd that others may use too, and removes it. */
export interface Traces {
  /** Begins each key of the run. */
  readonly prefix: string;
  /** The TTL of each lease of the run, in seconds. */
  readonly ttl: number;
  /** Deletes the run's keys and revokes its leases. */
  remove(): Promise<void>;
}

const OUTSTANDING = 256;

/**
 * Call it before the first write. The server chooses the ids of leases, and h2load discards its replies. So a lease
 * counts as the run's if it is new, has no keys, and was granted with the run's TTL, which is random and not round.
 */
export async function markTraces(client: Client): Promise<Traces> {
  const name = `bench-${randomBytes(4).toString("hex")}`;
  const ttl = 10 * randomInt(360, 720) + 7;
  const examined = new Set(await leasesOf(client));

  async function revokeIfOwn(ID: bigint): Promise<boolean> {
    examined.add(ID);
    const reply = await client.call("Lease/LeaseTimeToLive", encode("LeaseTimeToLiveRequest", { ID, keys: true }));
    const { grantedTTL, keys } = decode("LeaseTimeToLiveResponse", Buffer.concat(reply));
    if (grantedTTL !== ttl || keys.length > 0) return false;
    await client.call("Lease/LeaseRevoke", encode("LeaseRevokeRequest", { ID }));
    return true;
  }

  /** @returns how many leases it has revoked. */
  async function revokeNew(): Promise<number> {
    const ids = (await leasesOf(client)).filter((id) => !examined.has(id));
    let revoked = 0;
    await forEachIndex(ids.length, OUTSTANDING, async (at) => {
      if (await revokeIfOwn(ids[at] as bigint)) revoked++;
    });
    return revoked;
  }

  return {
    prefix: `${name}/`,
    ttl,
    async remove() {
      // The server may still be granting what h2load sent last.
      let revoked: number;
      do revoked = await revokeNew();
      while (revoked > 0);
      // "0" follows "/" in ASCII.
      await client.call("KV/DeleteRange", encode("DeleteRangeRequest", { key: `${name}/`, range_end: `${name}0` }));
    },
  };
}

async function leasesOf(client: Client): Promise<bigint[]> {
  const reply = await client.call("Lease/LeaseLeases", encode("LeaseLeasesRequest", {}));
  return decode("LeaseLeasesResponse", Buffer.concat(reply)).leases.map(({ ID }) => ID);
}
