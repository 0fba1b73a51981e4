import { once } from "node:events";
import {
  createServer,
  request as forward,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import formbody from "@fastify/formbody";
import Fastify from "fastify";
import { onTestFinished } from "vitest";
import { closeServer } from "../../../src/base/system/secret-url.ts";
import type { Dashboard } from "../../../src/services/dashboard/index.ts";
import { ADA } from "./visitor.ts";

// Each function mounts a dashboard as the guide does, until the end of the test, and returns the server's origin.

const require = createRequire(import.meta.url);
/** It has no types of its own. */
export const express = require("express");

export async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => closeServer(server));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export function inNode(ops: Dashboard): Promise<string> {
  return serve((request, response) => ops.handle(request, response, ADA));
}

/** A proxy that passes each request to the next of these origins. */
export function alternating(origins: readonly string[]): Promise<string> {
  let requests = 0;
  return serve((request, response) => {
    const { url, method, headers } = request;
    const upstream = forward(`${origins[requests++ % origins.length]}${url}`, { method, headers, agent: false });
    upstream.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
    request.pipe(upstream.on("error", () => response.destroy()));
  });
}

export function inExpress(ops: Dashboard, ...parsers: unknown[]): Promise<string> {
  const handler = (request: IncomingMessage, response: ServerResponse) => ops.handle(request, response, ADA);
  return serve(express().use("/ops", ...parsers, handler));
}

export async function inFastify(ops: Dashboard, { hasFormbody = false, isRaw = false } = {}): Promise<string> {
  const server = Fastify({ forceCloseConnections: true });
  onTestFinished(() => server.close());
  if (hasFormbody) await server.register(formbody);
  else server.addContentTypeParser("application/x-www-form-urlencoded", (_request, _body, done) => done(null));
  server.all("/ops*", (request, reply) =>
    isRaw ? ops.handle(request.raw, reply.raw, ADA) : ops.handle(request, reply, ADA),
  );
  return server.listen({ host: "127.0.0.1", port: 0 });
}
