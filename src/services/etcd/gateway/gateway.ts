import type { Tokens } from "../auth/tokens.ts";
import { EtcdError, errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import type { ServeOptions } from "../options.ts";
import { METHODS, type MethodName } from "../proto/messages.ts";
import { BIDIRECTIONAL } from "../services/grpc-methods.ts";
import type { Services } from "../services/services.ts";
import { unimplemented } from "../services/unimplemented.ts";
import type { Exchange } from "../transport/exchange.ts";
import type { Pause } from "../transport/pause.ts";
import { type OriginOptions, originCheck } from "./origins.ts";
import { PAGES } from "./pages.ts";
import { Reply } from "./reply.ts";
import { budgetOf } from "./request-splitter.ts";
import { errorResponse, notAllowed, quoted } from "./responses.ts";
import { methodAt } from "./routes.ts";
import { serveStream } from "./serve-stream.ts";
import { serveUnary } from "./serve-unary.ts";

/*
 * The JSON gateway: etcd's API over plain HTTP, on the gRPC port. The request message is posted as JSON. A stream
 * responds with one line per message.
 */

/** Serves an HTTP request. Never rejects. */
export type Gateway = (exchange: Exchange) => Promise<void>;

/** Serves a member's methods as JSON, unless `options.gateway` is false, and the monitoring pages. */
export function gateway(
  member: Member,
  tokens: Tokens,
  { unary, streams }: Services,
  options: OriginOptions & Pick<ServeOptions, "gateway">,
): Gateway {
  if (options.gateway === false) return metricsGateway(member, options, member.pause);
  const budget = budgetOf(member.limits);
  const context = { member, tokens, backlogBytes: 0 };
  return withPages(member, options, member.pause, async (reply, path) => {
    const name = methodAt(path);
    if (name === undefined) throw notFound(path);
    const [method, stream] = [unary.get(name), streams.get(name)];
    if (method === undefined && stream === undefined) throw unimplemented(name);
    if (reply.exchange.method !== "POST") return reply.end(notAllowed("POST", path));
    const types = METHODS[name.slice(name.indexOf("/") + 1) as MethodName];
    if (method !== undefined) await serveUnary(reply, method, types, context);
    if (stream !== undefined)
      await serveStream(reply, stream, types, member, BIDIRECTIONAL.has(name) ? budget : undefined);
  });
}

/** Serves only the monitoring pages, as on a port of `metricsUrls`. @param pause the port's pause state. */
export function metricsGateway(member: Member, origins: OriginOptions, pause: Pause): Gateway {
  return withPages(member, origins, pause, (_, path) => Promise.reject(notFound(path)));
}

/** Checks Host and Origin, serves the pages, and reports errors. `serve` gets all other paths. */
function withPages(
  member: Member,
  origins: OriginOptions,
  pause: Pause,
  serve: (reply: Reply, path: string) => Promise<void>,
): Gateway {
  const admit = originCheck(origins);
  return async (exchange) => {
    const { headers, answer } = admit(exchange);
    const reply = new Reply(exchange, pause, headers);
    if (answer !== undefined) return reply.end(answer);
    try {
      await reply.ready();
      if (reply.isOver) return;
      const [path = ""] = exchange.url.split("?", 1);
      const page = PAGES.get(path);
      if (page === undefined) await serve(reply, path);
      else await reply.end(await page(member, new URLSearchParams(exchange.url.slice(path.length))));
    } catch (error) {
      await reply.end(errorResponse(errorOf(error)));
    }
  };
}

function notFound(path: string): EtcdError {
  return new EtcdError("NOT_FOUND", `there is no ${quoted(path)}`);
}
