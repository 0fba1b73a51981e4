import { once } from "node:events";
import { request as httpRequest } from "node:http";
import type { Readable, Writable } from "node:stream";
import { describe, expect, it, vi } from "vitest";
import type { Exchange } from "../../../../src/services/etcd/transport/exchange.ts";
import { eventually, MIB, serve } from "./serve.ts";

type Served = Awaited<ReturnType<typeof serve>>;
type Open = (served: Served) => { request: Writable; response: Promise<Readable> };

const VERSIONS: Record<string, Open> = {
  "HTTP/1.1": ({ url }) => {
    const request = httpRequest(url, { method: "POST", agent: false, headers: { connection: "keep-alive" } }).on(
      "error",
      () => {},
    );
    return { request, response: new Promise((resolve) => request.on("response", resolve)) };
  },
  "HTTP/2": ({ session }) => {
    const request = session()
      .request({ ":method": "POST" })
      .on("error", () => {});
    return { request, response: Promise.resolve(request) };
  },
};

const textOf = async (response: Promise<Readable>) => Buffer.concat(await (await response).toArray()).toString();

describe.each(Object.entries(VERSIONS))("an exchange by %s", (_, open) => {
  /** Starts a request, and gives both of its ends. */
  async function start() {
    const gateway = vi.fn(async (_: Exchange) => {});
    const served = await serve({}, { gateway });
    const client = open(served);
    client.request.write("a");
    await eventually(() => expect(gateway).toHaveBeenCalled());
    return { ...client, served, exchange: gateway.mock.calls[0]?.[0] as Exchange };
  }

  it.each([
    [0, ""],
    [2 * MIB, ""],
    [4 * MIB, "INVALID_ARGUMENT"],
  ])("reads or refuses a body of %i bytes", async (length, error) => {
    const { request, response } = open(await serve());
    request.end("a".repeat(length));
    expect((await textOf(response)) === (error || "a".repeat(length))).toBe(true);
  });

  it("rejects a body whose client has left", async () => {
    const { request, exchange, served } = await start();
    expect(exchange.headers["host"]).toBe(`127.0.0.1:${served.number}`);
    const read = exchange.read();
    request.destroy(new Error("gone"));
    await expect(read).rejects.toThrow("context canceled");
    const listener = vi.fn();
    exchange.whenClosed(listener);
    expect(listener).toHaveBeenCalledOnce();
  });

  it("streams a body of any length in bounded chunks", async () => {
    const { request, exchange } = await start();
    request.end(Buffer.alloc(5 * MIB));
    let bytes = 0;
    for await (const { length } of exchange.chunks()) {
      expect(length).toBeLessThan(MIB / 4);
      bytes += length;
    }
    expect(bytes).toBe(5 * MIB + 1);
  });

  it("is congested until the client reads", async () => {
    const { request, response, exchange } = await start();
    request.end();
    exchange.write("a".repeat(8 * MIB));
    expect(exchange.isCongested).toBe(true);
    const text = textOf(response);
    await exchange.drained();
    exchange.end("b");
    expect((await text).length).toBe(8 * MIB + 1);
  });

  it("fails at the client when it is aborted", async () => {
    const { response, exchange } = await start();
    exchange.write("a");
    const body = (await response).resume();
    const failed = once(body, "error");
    exchange.abort();
    await failed;
    await eventually(() => expect(exchange.isClosed).toBe(true));
  });
});

it("serves pipelined requests one at a time, in order", async () => {
  const seen: string[] = [];
  let previous: Exchange | undefined;
  const gateway = async (exchange: Exchange) => {
    seen.push(previous?.isClosed === false ? "overlap" : exchange.url);
    previous = exchange;
    exchange.end(await exchange.read());
  };
  const { raw } = await serve({}, { gateway });
  const urls = Array.from({ length: 3_000 }, (_, at) => `/${at}`);
  raw(Buffer.from(urls.map((url) => `POST ${url} HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\na`).join("")));
  await eventually(() => expect(seen.length).toBe(urls.length));
  expect(seen).toEqual(urls);
});
