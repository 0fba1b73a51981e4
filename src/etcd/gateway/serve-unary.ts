import type { Tokens } from "../auth/tokens.ts";
import { refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { Client, type UnaryMethod } from "../transport/call.ts";
import { errorAnswer } from "./answers.ts";
import { fromJson } from "./json-in.ts";
import { atDeadline, deadlineOf, metadataOf, needsLeader } from "./metadata.ts";
import type { Reply } from "./reply.ts";
import type { MessageTypes } from "./routes.ts";

/** Reads the request of a unary method, and writes its response. @throws what the request or the method fails with. */
export async function serveUnary(
  reply: Reply,
  method: UnaryMethod,
  [requestType, responseType]: MessageTypes,
  member: Member,
  tokens: Tokens,
): Promise<void> {
  const { exchange } = reply;
  const deadline = deadlineOf(exchange);
  const client = Object.assign(new Client(), { deadline, drained: () => exchange.drained() });
  exchange.whenClosed(() => client.leave());
  atDeadline(exchange, deadline, (error) => {
    reply.end(errorAnswer(error));
    client.leave();
  });
  const request = fromJson(requestType, await exchange.read());
  const metadata = metadataOf(exchange);
  await reply.ready();
  if (needsLeader(metadata) && !(await member.hasLeader())) throw refusal("noLeader");
  if (reply.isOver) return;
  await reply.message(responseType, await method(request, tokens.userOf(metadata), client));
  await reply.end();
}
