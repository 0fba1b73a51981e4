import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { etcdMachine, serveEtcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { limitsOf } from "../../../src/services/etcd/limits.ts";
import { Alarms } from "../../../src/services/etcd/member/alarms.ts";
import { Compactor } from "../../../src/services/etcd/member/compactor.ts";
import { Member } from "../../../src/services/etcd/member/member.ts";
import { encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { startCluster } from "../../actors/fixtures/cluster.ts";
import { EtcdClient } from "./client.ts";

test("a cluster can be served again and again, at the port that is wanted", async () => {
  const supervisor = await startCluster({ peers: 1, machine: etcdMachine });
  const first = await serveEtcd(supervisor);
  const port = Number(new URL(first.hosts[0] ?? "").port);
  await first.stop();
  const second = await serveEtcd(supervisor, { port });
  onTestFinished(() => second.stop());
  expect(second.hosts).toEqual([`http://127.0.0.1:${port}`]);
  await expect(serveEtcd(supervisor, { port })).rejects.toThrow("EADDRINUSE");
  const client = new EtcdClient(second.hosts[0] ?? "");
  await client.put("a", "1");
  expect(await client.get("a")).toEqual(["1"]);
  client.close();
});

test("a write that watchers wait for makes their member ask the leader what is committed", async () => {
  const supervisor = await startCluster({ peers: 1, machine: etcdMachine });
  const session = supervisor.session();
  vi.spyOn(supervisor, "session").mockReturnValue(session);
  const query = vi.spyOn(session, "query");
  const compactor = new Compactor(session);
  const member = new Member(supervisor, await supervisor.leader(), limitsOf(undefined), new Alarms(), compactor);
  const put = () => member.propose("Put", encode("PutRequest", { key: "a" }), null);
  await put();
  expect(query).not.toHaveBeenCalled();
  // A watcher that has heard of nothing, as at a follower.
  vi.spyOn(member.feed, "size", "get").mockReturnValue(1);
  await put();
  expect(query.mock.calls.map(([, options]) => options)).toEqual([
    { consistency: "linearizable", via: [member.peer.id] },
  ]);
});

test("requests that come in together share log entries, and each has its own answer", async () => {
  const supervisor = await startCluster({ peers: 1, machine: etcdMachine });
  const etcd = await serveEtcd(supervisor);
  onTestFinished(() => etcd.stop());
  const client = new EtcdClient(etcd.hosts[0] ?? "");
  onTestFinished(() => client.close());
  await client.put("first", "");
  const leader = await supervisor.leader();
  const { commitIndex: before } = await leader.status();
  const answers = await Promise.all(
    Array.from({ length: 200 }, (_, at) => {
      const key = Buffer.from(`k${at}`);
      const lease = at % 10 === 0 ? 7 : 0;
      return client.call("KV", "Put", { key, lease }).then(
        ({ header }) => Number(header.revision),
        (error: Error) => error.message,
      );
    }),
  );
  const refused = answers.filter((answer) => typeof answer === "string");
  expect(refused).toHaveLength(20);
  for (const message of refused) expect(message).toContain("etcdserver: requested lease not found");
  const revisions = answers.filter((answer) => typeof answer === "number");
  expect(revisions.sort((one, other) => one - other)).toEqual(Array.from({ length: 180 }, (_, at) => at + 3));
  expect((await leader.status()).commitIndex - before).toBeLessThan(100);
});

test("a cluster with another state machine is refused", async () => {
  const supervisor = await startCluster({ peers: 1 });
  await expect(serveEtcd(supervisor)).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("machine: etcdMachine"),
  });
});

test("what is no message, too long or compressed is refused, and other calls go on", async () => {
  const supervisor = await startCluster({ peers: 1, machine: etcdMachine });
  const etcd = await serveEtcd(supervisor, { limits: { maxRequestBytes: 1_000 } });
  const session = connect(etcd.hosts[0] ?? "");
  onTestFinished(async () => {
    session.close();
    await etcd.stop();
  });
  /** The status of a call with these bytes. */
  const call = (path: string, ...bytes: number[]) =>
    new Promise((resolve) => {
      const headers = { ":method": "POST", ":path": `/etcdserverpb.${path}`, "content-type": "application/grpc" };
      const stream = session.request(headers);
      const take = (headers: { readonly [name: string]: unknown }) => {
        if (headers["grpc-status"] !== undefined) resolve(Number(headers["grpc-status"]));
      };
      stream.on("response", take).on("trailers", take).resume();
      stream.end(Buffer.from(bytes));
    });
  expect(await call("KV/Put", 0, 0, 0, 0, 2, 0xff, 0xff)).toBe(13);
  expect(await call("Lease/LeaseRevoke", 0, 0, 0, 0, 2, 0xff, 0xff)).toBe(13);
  expect(await call("Watch/Watch", 0, 0, 0, 0, 2, 0xff, 0xff)).toBe(13);
  expect(await call("KV/Put", 0, 0xff, 0, 0, 0)).toBe(8);
  expect(await call("KV/Put", 1, 0, 0, 0, 0)).toBe(12);
  expect(await call("Cluster/MemberUpdate", 0, 0, 0, 0, 0)).toBe(12);
  expect(await call("KV/Range", 0, 0, 0, 0, 3, 10, 1, 97)).toBe(0);
});

test.each([
  { cors: "*" },
  { cors: ["localhost:3000"] },
  { hostWhitelist: "*" },
  { tls: { ca: "a CA" } },
  { tls: { crl: "a list" } },
  { tls: { requestCert: true } },
  { advertise: "http://localhost:1" },
  { metricsUrls: [2381] },
  { keepHistory: 1_000 },
  { keepHistory: { revision: 5 } },
  { attach: true, directory: "never-created" },
])("%j is refused before a cluster starts", async (options) => {
  const start = vi.spyOn(Supervisor, "start");
  const message = expect.stringContaining(Object.keys(options)[0] ?? "");
  await expect(startEtcd(options as object)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION", message });
  expect(start).not.toHaveBeenCalled();
  start.mockRestore();
});
