import type { Tokens } from "../auth/tokens.ts";
import { EtcdError, errorOf } from "../errors.ts";
import type { Claims } from "../member/claims.ts";
import type { Member } from "../member/member.ts";
import type { Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Client, type Method, type UnaryMethods } from "../transport/call.ts";
import { type Backing, Queue, type QueueKey } from "./queue.ts";

export function electionService(backing: Backing, claims: Claims): UnaryMethods {
  return {
    async Campaign(bytes, user, client) {
      const { name, lease, value } = decode("CampaignRequest", bytes);
      const { header, place } = await new Queue(backing, name, user, client).acquire(lease, value, claims);
      return encode("CampaignResponse", { header, leader: { name, ...place } });
    },
    async Proclaim(bytes, user, client) {
      const { leader, value } = decode("ProclaimRequest", bytes);
      const place = placeOf(leader);
      const header = await new Queue(backing, place.name, user, client).put(place, value);
      if (header === undefined) throw new EtcdError("UNKNOWN", "election: not leader");
      return encode("ProclaimResponse", { header });
    },
    async Leader(bytes, user, client) {
      const { header, kvs } = await new Queue(backing, decode("LeaderRequest", bytes).name, user, client).first();
      if (kvs.length === 0) throw new EtcdError("UNKNOWN", "election: no leader");
      return encode("LeaderResponse", { header, kv: kvs[0] });
    },
    async Resign(bytes, user, client) {
      const place = placeOf(decode("ResignRequest", bytes).leader);
      return encode("ResignResponse", { header: await new Queue(backing, place.name, user, client).resign(place) });
    },
  };
}

/** The Observe method: reports the leader whenever it or its value changes. */
export function observeMethod(member: Member, backing: Backing, tokens: Tokens): Method {
  return (call) => {
    const client = new Client();
    const observe = async (bytes: Uint8Array) => {
      try {
        const user = tokens.userOf(call.headers, call.commonName);
        const queue = new Queue(backing, decode("LeaderRequest", bytes).name, user, client);
        while (!client.isGone) {
          const { header, kvs } = await queue.first();
          const revision = header?.revision ?? 0;
          let [kv] = kvs;
          if (kv === undefined) await queue.nextPlace(revision + 1);
          while (kv !== undefined) {
            const current = Math.max(revision, kv.mod_revision);
            call.send(encode("LeaderResponse", { header: member.header(current), kv }));
            const event = await queue.next({ key: kv.key, range_end: "" }, current + 1);
            kv = event?.type === "PUT" ? event.kv : undefined;
          }
        }
      } catch (error) {
        call.end(errorOf(error));
      }
    };
    return { onMessage: observe, onClose: () => client.leave() };
  };
}

function placeOf(leader: Message<"LeaderKey"> | undefined): QueueKey & { readonly name: string } {
  if (leader === undefined) throw new EtcdError("UNKNOWN", `"leader" field must be provided`);
  return leader;
}
