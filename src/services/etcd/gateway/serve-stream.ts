import { clearInterval, nextIteration } from "../../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { endWithoutLeader, needsLeader } from "../services/grpc-methods.ts";
import type { Method, Receiver } from "../transport/call.ts";
import { fromJson } from "./json-in.ts";
import { atDeadline } from "./metadata.ts";
import type { Reply } from "./reply.ts";
import { type RequestBudget, RequestSplitter } from "./request-splitter.ts";
import type { MessageTypes } from "./routes.ts";
import { StreamCall } from "./stream-call.ts";

/** A stream yields to the event loop after this many requests. */
const STEP_REQUESTS = 256;

/**
 * Passes the requests in a body to a streaming method, which writes its responses until either side ends the call.
 * @param budget undefined if the body is a single request.
 * @throws errors that occur before the method has started. Later errors end the stream.
 */
export async function serveStream(
  reply: Reply,
  method: Method,
  [requestType, responseType]: MessageTypes,
  member: Member,
  budget: RequestBudget | undefined,
): Promise<void> {
  const { exchange } = reply;
  const call = new StreamCall(reply, responseType);
  atDeadline(exchange, call.deadline, (error) => call.end(error));
  if (needsLeader(call.headers)) await requireLeader(reply, call, member);
  let receiver: Receiver | undefined;
  let count = 0;
  try {
    for await (const text of budget === undefined ? [await exchange.read()] : requestsOf(reply, call, budget)) {
      if (++count % STEP_REQUESTS === 0) await nextIteration();
      const request = fromJson(requestType, text);
      await call.drained();
      await reply.ready();
      if (call.isOver) return;
      if (receiver === undefined) {
        receiver = method(call);
        exchange.whenClosed(() => receiver?.onClose?.());
      }
      await receiver.onMessage(request);
    }
    if (receiver === undefined) call.end();
    else if (!call.isOver) receiver.onEnd?.();
  } catch (error) {
    if (receiver === undefined) throw error;
    call.end(errorOf(error));
  }
}

/** Yields the requests as they arrive. The last one is incomplete if the body is truncated. */
async function* requestsOf({ exchange }: Reply, call: StreamCall, budget: RequestBudget): AsyncGenerator<string> {
  const splitter = new RequestSplitter(budget, (error) => call.end(error));
  try {
    for await (const chunk of exchange.chunks()) yield* splitter.split(chunk);
    const rest = splitter.release();
    if (rest !== "") yield rest;
  } finally {
    splitter.release();
  }
}

/** Ends the call when the member loses its leader. @throws EtcdError if it has none now. */
async function requireLeader({ exchange }: Reply, call: StreamCall, member: Member): Promise<void> {
  if (!(await member.hasLeader())) throw refusal("noLeader");
  const timer = endWithoutLeader(member, call);
  exchange.whenClosed(() => clearInterval(timer));
}
