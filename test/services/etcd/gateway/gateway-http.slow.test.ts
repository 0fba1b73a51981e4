import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { type OriginOptions, originCheck } from "../../../../src/services/etcd/gateway/origins.ts";
import { type Etcd, type StartOptions, startEtcd } from "../../../../src/services/etcd/index.ts";

const WAIT = { timeout: 20_000 };

/** POST with a body, and GET without. Unlike `fetch` it sends any Host. */
async function send(url: string, body?: string, headers: Record<string, string> = {}, method = body ? "POST" : "GET") {
  const sent = request(url, { method, headers, agent: false }).end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, text: await text(response) };
}

async function start(options: StartOptions): Promise<Etcd> {
  const etcd = await startEtcd({ peers: 1, durability: "process", ...options });
  onTestFinished(() => etcd.stop());
  return etcd;
}

const watchOf = (key: string) => JSON.stringify({ create_request: { key: btoa(key) } });

describe("the JSON gateway", () => {
  let etcd: Etcd;
  let url: string;
  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1, durability: "process" });
    url = etcd.hosts[0] ?? "";
    await etcd.leader();
  });
  afterAll(() => etcd.stop());

  const hasWatchers = (count: number) =>
    vi.waitFor(async () => expect((await send(`${url}/metrics`)).text).toContain(`watcher_total ${count}\n`), WAIT);

  it("answers under /v3beta, and has both routes for hashes", async () => {
    expect(await send(`${url}/v3beta/kv/range`, '{"key":"YQ=="}')).toMatchObject({ status: 200 });
    for (const path of ["hash", "hashkv"]) {
      expect(JSON.parse((await send(`${url}/v3/maintenance/${path}`, "{}")).text).hash).toBeTypeOf("number");
    }
  });

  it("renews several leases in one body, with signed ids", async () => {
    expect((await send(`${url}/v3/lease/grant`, '{"ID":-5,"TTL":600}')).text).toContain('"ID":"-5"');
    const lines = (await send(`${url}/v3/lease/keepalive`, '{"ID":"-5"}{"ID":6}\n')).text.trim().split("\n");
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { result: { ID: "-5", TTL: "600" } },
      { result: { ID: "6" } },
    ]);
    expect((await send(`${url}/v3/watch`, `${watchOf("a")}{"cancel`)).text).toContain('{"error":{"grpc_code":3');
    expect(await send(`${url}/v3/lease/keepalive`, "ID=5")).toMatchObject({ status: 400 });
  });

  it("takes the requests of a watch while its body stays open", async () => {
    const watch = request(`${url}/v3/watch`, { method: "POST", agent: false }).on("error", () => {});
    watch.write(watchOf("a") + watchOf("b").slice(0, 9));
    const [response] = await once(watch, "response");
    const lines = createInterface(response)
      .on("error", () => {})
      [Symbol.asyncIterator]();
    expect((await lines.next()).value).toContain('"created":true');
    watch.write(`${watchOf("b").slice(9)}{"cancel_request":{}}`);
    expect((await lines.next()).value).toContain('"watch_id":"1","created":true');
    expect((await lines.next()).value).toContain('"canceled":true');
    watch.destroy();
    await hasWatchers(0);
  });

  it("keeps no watcher of a client of HTTP/2 that leaves before the end of its body", async () => {
    const session = connect(url).on("error", () => {});
    const watch = session.request({ ":method": "POST", ":path": "/v3/watch" }).on("error", () => {});
    watch.write(watchOf("a"));
    await hasWatchers(1);
    session.destroy();
    await hasWatchers(0);
  });

  it("ends calls at their Grpc-Timeout", async () => {
    const put = (timeout: string) => send(`${url}/v3/kv/put`, '{"key":"dA=="}', { "grpc-timeout": timeout });
    expect(await put("0n")).toMatchObject({ status: 504, text: expect.stringContaining("deadline exceeded") });
    expect(await put("soon")).toMatchObject({ status: 400 });
    expect((await send(`${url}/v3/kv/range`, '{"key":"dA=="}')).text).not.toContain("kvs");
    expect(await put("99999999H")).toMatchObject({ status: 200 });
    expect((await send(`${url}/v3/watch`, watchOf("a"), { "grpc-timeout": "50m" })).text).toContain('"grpc_code":4');
    await hasWatchers(0);
  });

  it("refuses web pages before their requests have an effect", async () => {
    const put = (headers: Record<string, string>) => send(`${url}/v3/kv/put`, '{"key":"cA=="}', headers);
    expect(await put({ origin: "https://page.example" })).toMatchObject({
      status: 403,
      text: expect.stringContaining("--cors"),
    });
    expect(await put({ host: "page.example" })).toMatchObject({
      status: 421,
      text: expect.stringContaining("--host-whitelist"),
    });
    const session = connect(url);
    const [headers] = await once(session.request({ ":path": "/metrics", ":authority": "page.example" }), "response");
    session.destroy();
    expect(headers[":status"]).toBe(421);
    expect((await send(`${url}/v3/kv/range`, '{"key":"cA=="}')).text).not.toContain("kvs");
  });

  it("has etcd's checks for liveness and readiness", async () => {
    expect(await send(`${url}/livez`)).toMatchObject({ status: 200, text: "ok\n" });
    expect((await send(`${url}/readyz?verbose&exclude=serializable_read`)).text).toBe(
      "[+]data_corruption ok\n[+]linearizable_read ok\nok\n",
    );
    const alarm = (action: string) => send(`${url}/v3/maintenance/alarm`, JSON.stringify({ action, alarm: "CORRUPT" }));
    await alarm("ACTIVATE");
    expect(await send(`${url}/readyz/data_corruption`)).toMatchObject({
      status: 503,
      text: "[-]data_corruption failed: alarm activated: CORRUPT\n\n",
    });
    expect((await send(`${url}/health`)).text).toBe('{"health":"false","reason":"ALARM CORRUPT"}');
    expect(await send(`${url}/readyz?exclude=data_corruption`)).toMatchObject({ status: 200 });
    await alarm("DEACTIVATE");
    expect(await send(`${url}/version`, "{}")).toMatchObject({ status: 200 });
  });
});

it("a member without a leader is live, and refuses calls that need one", async () => {
  const etcd = await start({ peers: 2 });
  await etcd.leader();
  const [url] = etcd.hosts;
  const headers = { "grpc-metadata-hasleader": "true" };
  await etcd.supervisor.peers[1]?.stop();
  await vi.waitFor(async () => expect((await send(`${url}/metrics`)).text).toContain("has_leader 0"), WAIT);
  for (const path of ["kv/range", "watch"]) {
    const { status, text } = await send(`${url}/v3/${path}`, "{}", headers);
    expect([status, JSON.parse(text).message]).toEqual([503, "etcdserver: no leader"]);
  }
  expect((await send(`${url}/health`)).text).toContain("RAFT NO LEADER");
  expect(await send(`${url}/health?serializable=true`)).toMatchObject({ status: 200 });
  expect(await send(`${url}/livez`)).toMatchObject({ status: 200 });
});

it("a watch ends when the rest of a request does not arrive", async () => {
  const etcd = await start({ limits: { requestTimeoutMs: 1_000 } });
  const watch = request(`${etcd.hosts[0]}/v3/watch`, { method: "POST", agent: false }).on("error", () => {});
  watch.write('{"create_request":');
  const [response] = await once(watch, "response");
  expect(await text(response)).toContain("the rest of the request did not arrive");
  watch.destroy();
});

it("startEtcd takes cors, hostWhitelist and metricsUrls", async () => {
  const origin = "http://localhost:3000";
  const etcd = await start({ cors: [origin], hostWhitelist: ["db", "127.0.0.1"], metricsUrls: ["http://127.0.0.1:0"] });
  const allowed = { status: 200, headers: { "access-control-allow-origin": origin } };
  const range = `${etcd.hosts[0]}/v3/kv/range`;
  expect(await send(range, undefined, { origin }, "OPTIONS")).toMatchObject(allowed);
  expect(await send(range, '{"key":"YQ=="}', { origin, host: "db:1" })).toMatchObject(allowed);
  const [metrics] = etcd.metricsUrls;
  expect(await send(`${metrics}/readyz`)).toMatchObject({ status: 200 });
  expect(await send(`${metrics}/v3/kv/range`, "{}")).toMatchObject({ status: 404 });
  await expect(start({ metricsUrls: ["2381"] })).rejects.toThrow("got '2381'");
});

it.each<[Partial<OriginOptions>, host: string, origin: string | undefined, status: number | undefined]>([
  [{}, "LocalHost:2379", undefined, undefined],
  [{}, "[::1]:2379", undefined, undefined],
  [{}, "etcd.localhost", undefined, undefined],
  [{}, "127.0.0.1.page.example", undefined, 421],
  [{}, "localhost.page.example:2379", undefined, 421],
  [{}, "localhost:2379", "null", 403],
  [{}, "localhost:2379", "http://localhost:3000", 403],
  [{}, "localhost:8080", "http://localhost:8080", undefined],
  [{ advertise: ["http://etcd.example:80"] }, "etcd.example", undefined, undefined],
  [{ hostWhitelist: ["etcd.example"] }, "localhost", undefined, 421],
  [{ hostWhitelist: ["*"] }, "page.example", undefined, undefined],
  [{ cors: ["*"] }, "localhost", "null", undefined],
  [{ cors: ["https://Page.example:443/"] }, "localhost", "https://page.example", undefined],
  [{ isTls: true }, "etcd.example", undefined, undefined],
  [{ isTls: true }, "etcd.example", "https://page.example", 403],
  [{ hosts: ["0.0.0.0"] }, "etcd.example", undefined, undefined],
  [{ hosts: ["0.0.0.0"] }, "etcd.example", "https://page.example", 403],
  [{ hosts: ["0.0.0.0"] }, "page.example", "http://page.example", 403],
  [{ hosts: ["0.0.0.0"], cors: ["https://page.example"] }, "etcd.example", "https://page.example", undefined],
  [{ hosts: ["127.0.0.1", "192.0.2.1"] }, "etcd.example", undefined, undefined],
  [{ hosts: ["127.0.0.1", "192.0.2.1"] }, "page.example", "http://page.example", 403],
])("with %j, Host %s and Origin %s, the refusal is %s", (options, host, origin, status) => {
  const admit = originCheck({ hosts: ["127.0.0.1"], isTls: false, ...options });
  expect(admit({ method: "POST", headers: { host, origin } }).answer?.status).toBe(status);
});
