import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect, type Socket } from "node:net";
import { inspect } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import { proxyFor } from "../../../src/cluster/archive/buckets/proxy.ts";
import { failureOf } from "./fixtures/buckets.ts";
import { refuse, serve } from "./fixtures/s3-server.ts";

const CREDENTIALS = "alice:hunter%402";
const AUTHORIZATION = `Basic ${Buffer.from("alice:hunter@2").toString("base64")}`;
const SECRETS = new RegExp(`alice|hunter|${AUTHORIZATION.slice(6, -2)}`);

const isMissing: RequestListener = (_, response) => refuse(response, 404, "NoSuchKey");

/** @returns the server's address. */
async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A store, and a proxy that gives its own answers. */
async function withProxy(variable: string, listener: RequestListener = isMissing, silenceMs?: number) {
  const store = await serve(isMissing, silenceMs);
  const proxied: IncomingMessage[] = [];
  const proxy = createServer((request, response) => {
    proxied.push(request.resume().once("end", () => listener(request, response)));
  });
  const address = await listen(proxy);
  vi.stubEnv(variable, `http://${CREDENTIALS}@${address}`);
  if (/https/i.test(variable)) vi.stubEnv("AWS_ENDPOINT_URL_S3", `https://127.0.0.1:${store.port}`);
  return { ...store, proxy, proxied, address };
}

it.each(["HTTP_PROXY", "http_proxy"])("sends small and large requests to %s on one connection", async (variable) => {
  const { bucket, requests, proxied, port } = await withProxy(variable, (_, response) =>
    response.setHeader("ETag", "1").end(),
  );
  for (const size of [1, 3 << 20, 0]) await bucket.create("log/1", Buffer.alloc(size));
  const url = expect.stringContaining(`http://127.0.0.1:${port}/bucket/shop/log/1`);
  expect(proxied).toMatchObject(Array(3).fill({ url, headers: { "proxy-authorization": AUTHORIZATION } }));
  expect(new Set(proxied.map(({ socket }) => socket)).size).toBe(1);
  expect(requests).toEqual([]);
});

it("goes directly to a host in NO_PROXY", async () => {
  const { bucket, requests, proxied } = await withProxy("HTTP_PROXY");
  vi.stubEnv("NO_PROXY", "127.0.0.1");
  await bucket.get("log/1");
  expect([requests.length, proxied.length]).toEqual([1, 0]);
});

it.each(["HTTPS_PROXY", "https_proxy"])("tunnels through %s, and checks the store's certificate", async (variable) => {
  const { bucket, proxy } = await withProxy(variable);
  const [key, cert] = ["key", "pem"].map((end) =>
    readFileSync(new URL(`../../services/etcd/fixtures/server.${end}`, import.meta.url)),
  );
  const store = await listen(createSecureServer({ key, cert }, isMissing));
  vi.stubEnv("AWS_ENDPOINT_URL_S3", `https://${store}`);
  // The choice of TLS must not depend on a stack trace.
  const { stackTraceLimit } = Error;
  onTestFinished(() => void Object.assign(Error, { stackTraceLimit }));
  Error.stackTraceLimit = 0;
  const failure = failureOf(bucket.get("log/1"));
  const [request, socket] = (await once(proxy, "connect")) as [IncomingMessage, Socket];
  expect(request).toMatchObject({ url: store, headers: { "proxy-authorization": AUTHORIZATION } });
  const onward = connect(Number(store.split(":")[1]), "127.0.0.1");
  for (const end of [socket, onward]) end.on("error", () => {});
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  socket.pipe(onward).pipe(socket);
  expect((await failure).message).toMatch(/Check the store's certificate/);
});

it.each(["HTTP_PROXY", "HTTPS_PROXY"])("names a %s that refuses, without its credentials", async (variable) => {
  const quote = `${AUTHORIZATION} ${CREDENTIALS} hunter@2`;
  const { bucket, proxy, address } = await withProxy(variable, (_, response) => refuse(response, 407, "No", quote));
  proxy.on("connect", (_, socket) => socket.end("HTTP/1.1 407 No\r\nContent-Length: 0\r\n\r\n"));
  for (const call of [() => bucket.get("log/1"), () => bucket.create("log/1", Buffer.alloc(100))]) {
    const error = await failureOf(call());
    expect(error.message).toMatch(new RegExp(`proxy http://${address}.*password in the proxy's URL`));
    expect(inspect(error, { depth: 20, showHidden: true })).not.toMatch(SECRETS);
  }
});

it.each(["silence", "close"])("ends a tunnel that gets no answer by %s", async (way) => {
  const { bucket, proxy } = await withProxy("HTTPS_PROXY", isMissing, way === "silence" ? 500 : 600_000);
  const failure = failureOf(bucket.get("log/1"));
  const [, socket] = (await once(proxy, "connect")) as [IncomingMessage, Socket];
  const ended = once(socket.resume(), "end");
  if (way === "close") bucket.close();
  expect((await failure).code).toBe(way === "close" ? "ERR_ABORTED" : "ERR_ARCHIVE_FAILED");
  await ended;
  socket.destroy();
});

it.each(["socks5://alice:hunter2@", "http://alice:hunter/2@", "http://alice:1#hunter@", "http://alice:hunter%@"])(
  "refuses a proxy that begins with %s, without quoting it",
  async (start) => {
    const { bucket, address, requests, proxied } = await withProxy("HTTP_PROXY");
    vi.stubEnv("HTTP_PROXY", start + address);
    const error = await failureOf(bucket.get("log/1"));
    expect(error.message).toMatch(/HTTP_PROXY must be a proxy's URL/i);
    expect(inspect(error, { depth: 20, showHidden: true })).not.toMatch(SECRETS);
    expect([...requests, ...proxied]).toEqual([]);
  },
);

it.each([
  ["", "s3.example.com", false],
  ["*", "s3.example.com", true],
  ["a.test, Example.com", "s3.example.com", true],
  [".example.com", "example.com", true],
  ["*.example.com", "s3.example.com", true],
  ["ample.com,", "example.com", false],
  ["example.com:443", "example.com", true],
  ["example.com:9000", "example.com", false],
  ["10.0.0.0/8", "10.1.2.3", true],
  ["10.0.0.0/8 nonsense/99", "11.1.2.3", false],
  ["10.0.0.0/8", "example.com", false],
  ["2.3", "10.1.2.3", false],
  ["::1", "[::1]", true],
  ["[::1]:443", "[::1]", true],
])("with no_proxy=%j, %s is reached directly: %s", (exceptions, hostname, isDirect) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("NO_PROXY", "");
  vi.stubEnv("no_proxy", exceptions);
  vi.stubEnv("https_proxy", " proxy.test:3128 ");
  expect(proxyFor({ protocol: "https:", hostname })?.href).toBe(isDirect ? undefined : "http://proxy.test:3128/");
});
