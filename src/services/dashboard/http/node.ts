import type { IncomingMessage, OutgoingHttpHeader, ServerResponse } from "node:http";
import { nextIteration } from "../../../timers.ts";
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
    const isDownload = answer.headers.has("Content-Disposition");
    const body = isDownload ? undefined : Buffer.from(await answer.arrayBuffer());
    // The app may have answered meanwhile, as after a timeout of its own.
    if (output.headersSent) return;
    for (const [name, value] of [...Object.entries(response.getHeaders()), ...answer.headers])
      if (value !== undefined) output.setHeader(name, value);
    output.statusCode = answer.status;
    if (isDownload && answer.body !== null) await stream(answer.body, output);
    output.end(body);
    // What is left of the body would block the connection's next request.
    input.resume();
  } catch (error) {
    output.destroy(error as Error);
  }
}

/**
 * Writes a body as fast as the client takes it, and cancels it when the client leaves. Unlike `pipeline`, it sends all
 * that precedes a failure.
 */
async function stream(body: ReadableStream<Uint8Array>, output: ServerResponse): Promise<void> {
  const reader = body.getReader();
  let wake = () => {};
  const cancel = () => {
    reader.cancel().catch(() => {});
    wake();
  };
  if (output.destroyed || output.socket?.destroyed) return cancel();
  output.once("close", cancel).on("drain", () => wake());
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read())
      if (!output.write(chunk.value))
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
  } catch (error) {
    // Node.js holds writes back until the next tick.
    await nextIteration();
    throw error;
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
