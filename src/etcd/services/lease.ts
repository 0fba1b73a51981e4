import { RaftError } from "../../raft/errors.ts";
import { wallNow } from "../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { Lessor } from "../member/lessor.ts";
import type { Member } from "../member/member.ts";
import { Renewals } from "../member/renewals.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Method, UnaryMethods } from "../transport/call.ts";

/** Seconds. */
const MIN_TTL = 1;
/** etcd's own limit, in seconds. */
const MAX_TTL = 9_000_000_000;

let lastID = 0n;

/** An id for a new lease. It is greater than all before, those of earlier processes too, so that lists of leases have the order of their grants. */
function nextID(): bigint {
  const now = BigInt(wallNow()) << 20n;
  lastID = now > lastID ? now : lastID + 1n;
  return lastID;
}

/** The service Lease of a member, but for its stream. */
export function leaseService(member: Member, lessor: Lessor) {
  return {
    async LeaseGrant(bytes, user) {
      const request = decode("LeaseGrantRequest", bytes);
      if (request.TTL > MAX_TTL) throw refusal("leaseTtlTooLarge");
      const ID = request.ID === 0n ? nextID() : request.ID;
      const TTL = Math.max(MIN_TTL, request.TTL);
      try {
        const response = await member.put("LeaseGrant", encode("LeaseGrantRequest", { ID, TTL }), user);
        lessor.add(ID, TTL);
        return response;
      } catch (error) {
        if (error instanceof RaftError && error.outcome === "unknown") lessor.add(ID, TTL);
        throw error;
      }
    },
    async LeaseRevoke(bytes, user) {
      const response = await member.propose("LeaseRevoke", bytes, user);
      lessor.remove(decode("LeaseRevokeRequest", bytes).ID);
      return response;
    },
    async LeaseTimeToLive(bytes, user) {
      const response = await member.query("LeaseTimeToLive", bytes, user);
      const { ID, TTL, grantedTTL } = decode("LeaseTimeToLiveResponse", response);
      if (TTL < 0) return response;
      // A field that is added behind a message belongs to it.
      const left = encode("LeaseTimeToLiveResponse", { TTL: lessor.left(ID) ?? grantedTTL });
      return Buffer.concat([response, left]);
    },
    LeaseLeases: (bytes, user) => member.query("LeaseLeases", bytes, user),
  } satisfies UnaryMethods;
}

/** The method LeaseKeepAlive: each message renews a lease. */
export function keepAliveMethod(member: Member, lessor: Lessor): Method {
  const renewals = new Renewals(member, lessor);
  return (call) => {
    const answer = (ID: bigint, TTL: number) =>
      call.send(encode("LeaseKeepAliveResponse", { header: member.header(), ID, TTL }));
    let waiting: Promise<void> | undefined;
    return {
      onMessage(request) {
        const { ID } = decode("LeaseKeepAliveRequest", request);
        const TTL = renewals.renew(ID);
        if (TTL !== undefined) {
          answer(ID, TTL);
          return;
        }
        const renewal = renewals.renewAsking(ID).then(
          (renewed) => answer(ID, renewed),
          (error: unknown) => call.end(errorOf(error)),
        );
        const before = waiting;
        waiting = before === undefined ? renewal : before.then(() => renewal);
      },
      onEnd() {
        if (waiting === undefined) call.end();
        else waiting.then(() => call.end());
      },
    };
  };
}
