import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import type { TlsOptions } from "node:tls";
import { expect, onTestFinished, vi } from "vitest";
import { errorOf } from "../../../../src/services/etcd/errors.ts";
import { type LimitOptions, limitsOf } from "../../../../src/services/etcd/limits.ts";
import { Budget } from "../../../../src/services/etcd/transport/budget.ts";
import type { Method, Outgoing } from "../../../../src/services/etcd/transport/call.ts";
import type { Exchange } from "../../../../src/services/etcd/transport/exchange.ts";
import { Pause } from "../../../../src/services/etcd/transport/pause.ts";
import { Port } from "../../../../src/services/etcd/transport/port.ts";
import { message, RawClient } from "./raw-client.ts";

export const MIB = 1 << 20;

/** Polls until the assertions hold. The timeout only catches hangs. */
export const eventually = (check: () => void) => vi.waitFor(check, { timeout: 60_000, interval: 5 });

/** A unary method. */
export const answering =
  (answer: (request: Buffer) => Outgoing | Promise<Outgoing>): Method =>
  (call) => ({
    takesOneMessage: true,
    async onMessage(request) {
      call.send(await answer(request));
      call.end();
    },
  });

/** Answers with the body of the request. */
async function echo(exchange: Exchange): Promise<void> {
  try {
    exchange.end(await exchange.read());
  } catch (error) {
    exchange.respond(400, {});
    exchange.end(errorOf(error).code);
  }
}

interface Options {
  readonly limits?: LimitOptions;
  readonly gateway?: (exchange: Exchange) => Promise<void>;
  readonly tls?: TlsOptions;
}

/** A port with these methods and "/echo". When the test ends it closes, and all memory must have been released. */
export async function serve(
  methods: Record<string, Method> = {},
  { limits: given, gateway = echo, tls }: Options = {},
) {
  const limits = limitsOf(given);
  const budget = new Budget(limits);
  const pause = new Pause();
  const all = new Map(Object.entries({ "/echo": answering((request) => request), ...methods }));
  const port = new Port(all, gateway, limits, tls, pause, budget);
  const number = await port.listen(["127.0.0.1"], 0);
  const url = `http://127.0.0.1:${number}`;
  onTestFinished(async () => {
    await port.close();
    await eventually(() => expect(budget.bytes).toBe(0));
  });
  const raw = (greeting?: Buffer) => {
    const client = new RawClient(number, greeting);
    onTestFinished(() => void client.socket.destroy());
    return client;
  };
  const session = () => {
    const opened = connect(url, { maxSessionMemory: 1_000 }).on("error", () => {});
    onTestFinished(() => opened.destroy());
    return opened;
  };
  return { port, number, url, budget, pause, raw, session };
}

/** Makes a unary call, and reads the response with its prefix. */
export async function ask(session: ClientHttp2Session, path: string, request: string | Buffer = "") {
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
  stream.end(message(request));
  const [chunks, [trailers]] = await Promise.all([stream.toArray(), once(stream, "trailers")]);
  expect(trailers["grpc-status"]).toBe("0");
  return Buffer.concat(chunks);
}
