import type { IncomingMessage, OutgoingHttpHeader, ServerResponse } from "node:http";
import { HttpError } from "./errors.ts";
import { type Incoming, locate, readForm } from "./incoming.ts";

/** A request of node:http or Express, Koa's `ctx.req`, or Fastify's `request`. */
export type NodeRequest = IncomingMessage | { readonly raw: IncomingMessage; readonly body?: unknown };

/** A response of node:http or Express, Koa's `ctx.res`, or Fastify's `reply`. */
export type NodeResponse =
  | ServerResponse
  | { readonly raw: ServerResponse; hijack(): unknown; getHeaders(): Record<string, OutgoingHttpHeader | undefined> };

/** With the properties that frameworks add. */
type RawRequest = IncomingMessage & { readonly originalUrl?: string; readonly baseUrl?: string };

/** Implements `Dashboard.handle`. */
export async function handle(
  request: NodeRequest,
  response: NodeResponse,
  basePath: string | undefined,
  respond: (incoming: Incoming) => Promise<Response>,
): Promise<void> {
  const input = "raw" in request ? request.raw : request;
  const output = "hijack" in response ? response.raw : response;
  try {
    if ("hijack" in response) response.hijack();
    const answer = await respond(fromNode(input, "body" in request ? request.body : undefined, basePath));
    const body = Buffer.from(await answer.arrayBuffer());
    // The app may have answered meanwhile, as after a timeout of its own.
    if (output.headersSent) return;
    for (const [name, value] of [...Object.entries(response.getHeaders()), ...answer.headers])
      if (value !== undefined) output.setHeader(name, value);
    output.statusCode = answer.status;
    output.end(body);
    // What is left of the body would block the connection's next request.
    input.resume();
  } catch (error) {
    output.destroy(error as Error);
  }
}

function fromNode(request: RawRequest, parsed: unknown, basePath: string | undefined): Incoming {
  const { method = "GET", url = "/", baseUrl = "", originalUrl = url, headers } = request;
  const base = basePath ?? baseUrl;
  return {
    ...locate(originalUrl.startsWith(base) && base !== "" ? originalUrl : url, base),
    method,
    header: (name) => (headers[name] ?? (name === "host" ? headers[":authority"] : undefined))?.toString(),
    // A parser for another content type may set `body` to {} without reading.
    readForm: async () =>
      readForm(request.readableDidRead ? [unparse(parsed)] : request.iterator({ destroyOnReturn: false })),
  };
}

/** The form that a body parser has consumed. */
function unparse(body: unknown): string | Uint8Array {
  if (typeof body === "string" || body instanceof Uint8Array) return body;
  if (typeof body === "object" && body !== null) return new URLSearchParams(body as Record<string, string>).toString();
  const advice =
    "With Koa, set ctx.req.body = ctx.request.body before handle(). " +
    "With Fastify, pass request and reply to handle(), instead of request.raw and reply.raw.";
  throw new HttpError(500, `The app has read the form, and has not left it in request.body. ${advice}`);
}
