import { RaftError } from "../../../base/errors/errors.ts";
import { wallNow } from "../../../timers.ts";
import { authorize } from "../auth/authorize.ts";
import type { Tokens } from "../auth/tokens.ts";
import { type EtcdError, errorOf, refusal } from "../errors.ts";
import type { Lessor } from "../member/lessor.ts";
import type { Member } from "../member/member.ts";
import { Renewals } from "../member/renewals.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { NO_TOKEN } from "../store/access.ts";
import type { Method, UnaryMethods } from "../transport/call.ts";
import type { Listings } from "./listings.ts";

/** Seconds. */
const MIN_TTL = 1;
/** etcd's own limit, in seconds. */
const MAX_TTL = 9_000_000_000;

let lastID = 0n;

/**
 * An id for a new lease. Ids increase, also across processes, so that leases are listed in the order of their grants.
 */
function nextID(): bigint {
  const now = BigInt(wallNow()) << 20n;
  lastID = now > lastID ? now : lastID + 1n;
  return lastID;
}

export function leaseService(member: Member, lessor: Lessor, listings: Listings) {
  const timeToLive = async (bytes: Uint8Array, user: string) => {
    const response = await member.query("LeaseTimeToLive", bytes, user);
    const { ID, TTL, grantedTTL } = decode("LeaseTimeToLiveResponse", response);
    if (TTL < 0) return response;
    // A field appended to an encoded message becomes part of it.
    const left = encode("LeaseTimeToLiveResponse", { TTL: lessor.left(ID) ?? grantedTTL });
    return Buffer.concat([response, left]);
  };
  return {
    async LeaseGrant(bytes, user) {
      const request = decode("LeaseGrantRequest", bytes);
      if (request.TTL > MAX_TTL) {
        await authorize(member, user, "user");
        throw refusal("leaseTtlTooLarge");
      }
      const ID = request.ID === 0n ? nextID() : request.ID;
      const TTL = Math.max(MIN_TTL, request.TTL);
      try {
        const response = await member.put("LeaseGrant", encode("LeaseGrantRequest", { ID, TTL }), user || NO_TOKEN);
        lessor.add(ID, TTL);
        return response;
      } catch (error) {
        const mayBeNew = error instanceof RaftError && error.outcome === "unknown" && lessor.left(ID) === undefined;
        if (mayBeNew) lessor.add(ID, TTL);
        throw error;
      }
    },
    async LeaseRevoke(bytes, user) {
      const { ID } = decode("LeaseRevokeRequest", bytes);
      return lessor.removeAfter(ID, member.propose("LeaseRevoke", bytes, user || NO_TOKEN));
    },
    async LeaseTimeToLive(bytes, user, client) {
      const { keys } = decode("LeaseTimeToLiveRequest", bytes);
      return keys ? listings.build(client, () => timeToLive(bytes, user)) : timeToLive(bytes, user);
    },
    LeaseLeases: (bytes, user, client) => listings.build(client, () => member.query("LeaseLeases", bytes, user)),
  } satisfies UnaryMethods;
}

/** The LeaseKeepAlive method: each message renews a lease. Responses are sent in request order. */
export function keepAliveMethod(member: Member, lessor: Lessor, tokens: Tokens): Method {
  const renewals = new Renewals(member, lessor);
  return (call) => {
    const answer = (ID: bigint, TTL: number) =>
      call.send(encode("LeaseKeepAliveResponse", { header: member.header(), ID, TTL }));
    /** Resolves when all requests so far are answered; undefined if they are. */
    let last: Promise<void> | undefined;
    const answerLater = async (ID: bigint, renewal: number | Promise<number | EtcdError>, before: typeof last) => {
      await before;
      const TTL = await renewal;
      if (call.isCongested) await call.drained();
      if (typeof TTL === "number") answer(ID, TTL);
      else call.end(TTL);
    };
    return {
      onMessage(request) {
        const { ID } = decode("LeaseKeepAliveRequest", request);
        const TTL = renewals.renew(ID);
        if (TTL !== undefined && last === undefined && !call.isCongested) return answer(ID, TTL);
        const renewal = TTL ?? renewals.renewViaLeader(ID, tokens.userOf(call.headers, call.commonName)).catch(errorOf);
        const answered = answerLater(ID, renewal, last).then(() => {
          if (last === answered) last = undefined;
        });
        last = answered;
        return answered;
      },
      onEnd() {
        if (last === undefined) call.end();
        else last.then(() => call.end());
      },
    };
  };
}
