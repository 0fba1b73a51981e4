import { once } from "node:events";
import { connect } from "node:http2";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");

describe("the JSON gateway", () => {
  let etcd: Etcd;
  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1 });
  });
  afterAll(() => etcd.stop());

  const post = (path: string, message: unknown) =>
    fetch(`${etcd.hosts[0]}/v3/${path}`, { method: "POST", body: JSON.stringify(message) });
  // biome-ignore lint/suspicious/noExplicitAny: Tests say of each field what it must be.
  const ask = async (path: string, message: unknown): Promise<any> => (await post(path, message)).json();

  it("puts, gets and deletes, with bytes in base64 and numbers as strings", async () => {
    const { header } = await ask("kv/put", { key: base64("a\xff"), value: base64("1") });
    expect(header).toMatchObject({ revision: "2", member_id: expect.stringMatching(/^\d+$/) });
    const { kvs, count } = await ask("kv/range", { key: base64("a"), range_end: base64("b") });
    expect(kvs).toEqual([
      { key: base64("a\xff"), value: base64("1"), create_revision: "2", mod_revision: "2", version: "1" },
    ]);
    expect(count).toBe("1");
    expect(await ask("kv/deleterange", { key: base64("a"), rangeEnd: base64("b") })).toMatchObject({ deleted: "1" });
  });

  it("ignores fields that it does not know, as etcd does", async () => {
    expect(await ask("kv/range", { key: base64("none"), of_later_versions: 1 })).toMatchObject({ header: {} });
  });

  it("takes the names of enums in transactions", async () => {
    const compare = [{ target: "CREATE", result: "EQUAL", key: base64("t"), create_revision: "0" }];
    const success = [{ requestPut: { key: base64("t"), value: base64("1") } }];
    expect(await ask("kv/txn", { compare, success })).toMatchObject({ succeeded: true });
    const again = await ask("kv/txn", { compare, success });
    expect(again.succeeded).toBeUndefined();
  });

  it("refuses with etcd's codes and texts", async () => {
    const response = await post("kv/put", { value: base64("1") });
    expect(response.status).toBe(400);
    const text = "etcdserver: key is not provided";
    expect(await response.json()).toEqual({ error: text, message: text, code: 3 });
    const plain = await post("kv/put", { key: "hello" });
    expect(plain.status).toBe(400);
    expect(await plain.json()).toMatchObject({ error: 'illegal base64 data at input byte 4: "hello"' });
    expect((await fetch(`${etcd.hosts[0]}/v3/kv/range`)).status).toBe(405);
    expect(await ask("kv/range", { key: base64("a"), sort_order: "UP" })).toMatchObject({ code: 3 });
    expect((await post("cluster/member/update", {})).status).toBe(501);
    const token = await ask("auth/authenticate", { name: "root", password: "x" });
    expect(token.error).toBe("etcdserver: authentication is not enabled");
  });

  it("writes a line for each message of a watch", async () => {
    const response = await post("watch", { create_request: { key: base64("w") } });
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    const next = async () => JSON.parse((await reader?.read())?.value ?? "").result;
    expect(await next()).toMatchObject({ created: true });
    await ask("kv/put", { key: base64("w"), value: base64("1") });
    expect(await next()).toMatchObject({ events: [{ kv: { key: base64("w"), value: base64("1") } }] });
    await reader?.cancel();
  });

  it("renews a lease", async () => {
    const { ID, TTL } = await ask("lease/grant", { TTL: 9 });
    expect(TTL).toBe("9");
    expect(await ask("lease/keepalive", { ID })).toMatchObject({ result: { ID, TTL: "9" } });
    expect(await ask("lease/revoke", { ID })).toMatchObject({ header: {} });
    expect((await ask("lease/keepalive", { ID })).result.TTL).toBeUndefined();
  });

  it("takes numbers of 64 bits as numbers too", async () => {
    const body = '{"ID": 7587883654323112345, "TTL": 10}';
    const response = await fetch(`${etcd.hosts[0]}/v3/lease/grant`, { method: "POST", body });
    expect(await response.json()).toMatchObject({ ID: "7587883654323112345", TTL: "10" });
    const key = base64('"1234567890123456789"');
    await ask("kv/put", { key, value: key });
    expect((await ask("kv/range", { key })).kvs[0].value).toBe(key);
  });

  it("answers by HTTP/2 as by HTTP/1.1", async () => {
    const session = connect(etcd.hosts[0] ?? "");
    const send = async (path: string, message?: object) => {
      const stream = session.request({ ":path": path, ":method": message === undefined ? "GET" : "POST" });
      stream.end(message && JSON.stringify(message));
      const [headers] = await once(stream, "response");
      return { status: headers[":status"], type: headers["content-type"], text: await text(stream) };
    };
    const value = base64("1".repeat(100_000));
    const put = await send("/v3/kv/put", { key: base64("h"), value });
    expect(put).toMatchObject({ status: 200, type: "application/json" });
    expect(JSON.parse((await send("/v3/kv/range", { key: base64("h") })).text).kvs[0].value).toBe(value);
    expect(await send("/v3/kv/put", {})).toMatchObject({
      status: 400,
      text: expect.stringContaining("key is not provided"),
    });
    expect(await send("/v3/kv/put", { value: "1".repeat(4 << 20) })).toMatchObject({
      text: expect.stringContaining("request is too large"),
    });
    expect(await send("/health")).toMatchObject({ status: 200, text: '{"health":"true"}' });

    const watch = session.request({ ":path": "/v3/watch", ":method": "POST" });
    watch.end(JSON.stringify({ create_request: { key: base64("h") } }));
    const lines = watch.setEncoding("utf8")[Symbol.asyncIterator]();
    expect((await lines.next()).value).toContain('"created":true');
    await send("/v3/kv/put", { key: base64("h") });
    expect((await lines.next()).value).toContain('"events"');
    watch.close();
    session.close();
  });

  it("is not healthy after a put that was refused because of the quota", async () => {
    const small = await startEtcd({ peers: 1, limits: { quotaBackendBytes: 1_000 } });
    const send = (path: string, init?: RequestInit) => fetch(`${small.hosts[0]}${path}`, init);
    const body = JSON.stringify({ key: base64("a"), value: base64("1".repeat(2_000)) });
    expect((await send("/v3/kv/put", { method: "POST", body })).status).toBe(429);
    expect((await send("/health")).status).toBe(503);
    expect((await send("/health?exclude=NOSPACE")).status).toBe(200);
    await small.stop();
  });

  it("reports its version and health", async () => {
    const get = async (path: string) => (await fetch(`${etcd.hosts[0]}${path}`)).text();
    expect(JSON.parse(await get("/version"))).toMatchObject({ etcdserver: expect.stringMatching(/^3\.5\.\d+$/) });
    expect(await get("/health")).toBe('{"health":"true"}');
    expect(await get("/metrics")).toContain("etcd_server_has_leader 1\n");
  });
});
