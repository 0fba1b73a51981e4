import type { Tokens } from "../auth/tokens.ts";
import { refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import type { MessageName } from "../proto/messages.ts";
import { needsLeader } from "../services/grpc-methods.ts";
import { Client, type Outgoing, type UnaryMethod } from "../transport/call.ts";
import { fromJson } from "./json-in.ts";
import { atDeadline, deadlineOf, metadataOf } from "./metadata.ts";
import type { Reply } from "./reply.ts";
import { errorResponse } from "./responses.ts";
import type { MessageTypes } from "./routes.ts";

/** While a port buffers more than this many bytes, large responses to congested clients are refused. */
const MAX_BACKLOG_BYTES = 96 << 20;

/** What the unary calls of a port share. */
export interface UnaryContext {
  readonly member: Member;
  readonly tokens: Tokens;
  /**
   * The bytes of responses that are in memory and not yet fully written. The transport does not account for them yet.
   */
  backlogBytes: number;
}

/** Reads the request of a unary method, and writes its response. @throws any error from the request or the method. */
export async function serveUnary(
  reply: Reply,
  method: UnaryMethod,
  [requestType, responseType]: MessageTypes,
  context: UnaryContext,
): Promise<void> {
  const { member, tokens } = context;
  const { exchange } = reply;
  const deadline = deadlineOf(exchange);
  const client = Object.assign(new Client(deadline), { drained: () => exchange.drained() });
  exchange.whenClosed(() => client.leave());
  atDeadline(exchange, deadline, (error) => {
    reply.end(errorResponse(error));
    client.leave();
  });
  const request = fromJson(requestType, await exchange.read());
  const metadata = metadataOf(exchange);
  await reply.ready();
  if (needsLeader(metadata) && !(await member.hasLeader())) throw refusal("noLeader");
  if (reply.isOver) return;
  await respond(reply, responseType, await method(request, tokens.userOf(metadata), client), context);
}

/** The size of a response is unknown when its request is dispatched, so backpressure alone cannot bound many at once. */
async function respond(reply: Reply, type: MessageName, response: Outgoing, context: UnaryContext): Promise<void> {
  const bytes = response instanceof Uint8Array ? response.length : 0;
  const onCongested = () => {
    if (bytes > 0 && context.backlogBytes > MAX_BACKLOG_BYTES) throw refusal("tooManyRequests");
  };
  context.backlogBytes += bytes;
  try {
    await reply.message(type, response, { onCongested });
  } finally {
    context.backlogBytes -= bytes;
  }
  await reply.end();
}
