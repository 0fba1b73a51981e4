import { setImmediate as nextTurn } from "node:timers/promises";
import { credentials, Client as GrpcClient, type ServiceError } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import {
  type Fields,
  METHODS,
  type Message,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { EtcdClient } from "../client.ts";

const PACKAGES = { Lock: "v3lockpb", Election: "v3electionpb" } as const;

describe("etcd's services for locks and elections", () => {
  let etcd: Etcd;
  let grpc: GrpcClient;
  let client: EtcdClient;

  beforeAll(async () => {
    etcd = await startEtcd({ peers: 1, durability: "process" });
    grpc = new GrpcClient((etcd.hosts[0] ?? "").replace("http://", ""), credentials.createInsecure());
    client = new EtcdClient(etcd.hosts[0] ?? "");
  });
  afterAll(async () => {
    grpc.close();
    client.close();
    await etcd.stop();
  });

  /** Calls a method, and returns its response with a function that cancels the call. */
  function call<Name extends MethodName>(service: keyof typeof PACKAGES, name: Name, request: Fields<RequestOf<Name>>) {
    const [requestType, responseType] = METHODS[name];
    let cancel = () => {};
    const response = new Promise<Message<ResponseOf<Name>>>((resolve, reject) => {
      const answer = (error: ServiceError | null, message?: Message<ResponseOf<Name>>) =>
        message === undefined ? reject(error) : resolve(message);
      const made = grpc.makeUnaryRequest(
        `/${PACKAGES[service]}.${service}/${name}`,
        (fields: Fields<RequestOf<Name>>) => encode<RequestOf<Name>>(requestType, fields),
        (bytes: Buffer) => decode<ResponseOf<Name>>(responseType, bytes),
        request,
        answer,
      );
      cancel = () => made.cancel();
    });
    return { response, cancel };
  }

  /** How many keys there are below a name. */
  const placesOf = async (name: string) => {
    const { count } = await client.call("KV", "Range", {
      key: Buffer.from(`${name}/`),
      range_end: Buffer.from(`${name}0`),
      count_only: true,
    });
    return count;
  };
  const grant = async (TTL: number) => BigInt((await client.call("Lease", "LeaseGrant", { TTL })).ID);

  it("give a lock to one client after the other, and leave out who has gone away", async () => {
    const first = await call("Lock", "Lock", { name: "l" }).response;
    expect(first.key).toMatch(/^l\/[0-9a-f]+$/);
    const impatient = call("Lock", "Lock", { name: "l" });
    await expect.poll(() => placesOf("l")).toBe(2);
    const last = call("Lock", "Lock", { name: "l" });
    await expect.poll(() => placesOf("l")).toBe(3);
    impatient.cancel();
    await expect(impatient.response).rejects.toMatchObject({ code: 1 });
    await expect.poll(() => placesOf("l")).toBe(2);
    await call("Lock", "Unlock", { key: first.key }).response;
    const { key } = await last.response;
    expect(await client.get(key)).toEqual([""]);
    expect(await placesOf("l")).toBe(1);
  });

  it("give a lock on when the lease of its owner ends, and again to the same lease", async () => {
    const lease = await grant(600);
    const { key } = await call("Lock", "Lock", { name: "leased", lease }).response;
    expect((await call("Lock", "Lock", { name: "leased", lease }).response).key).toBe(key);
    const next = call("Lock", "Lock", { name: "leased" });
    await expect.poll(() => placesOf("leased")).toBe(2);
    await etcd.expire(lease);
    expect((await next.response).key).not.toBe(key);
  });

  it("refuse a lock whose own lease ends while the client waits", async () => {
    const holder = await call("Lock", "Lock", { name: "late" }).response;
    const lease = await grant(600);
    const late = call("Lock", "Lock", { name: "late", lease });
    await expect.poll(() => placesOf("late")).toBe(2);
    await etcd.expire(lease);
    await call("Lock", "Unlock", { key: holder.key }).response;
    await expect(late.response).rejects.toMatchObject({ code: 5 });
  });

  it.each(["Lock", "Campaign"] as const)("release the places of %s calls that leave together", async (method) => {
    const join = (lease = 0n) => call(method === "Lock" ? "Lock" : "Election", method, { name: method, lease });
    const lease = await grant(600);
    await join(lease).response;
    for (let round = 0; round < 5; round++) {
      const waiters = Array.from({ length: 20 }, () => join());
      for (const { response } of waiters) response.catch(() => {});
      await expect.poll(() => placesOf(method)).toBe(21);
      // Each is woken by its predecessor's departure just as it leaves itself. So does a repetition by the holder.
      for (const { cancel, response } of [...waiters, join(lease)]) {
        response.catch(() => {});
        await nextTurn();
        cancel();
      }
      await expect.poll(() => placesOf(method), { timeout: 10_000 }).toBe(1);
    }
    expect(await client.get(`${method}/${lease.toString(16)}`)).toHaveLength(1);
  });

  it("elect a leader, and report each successor", async () => {
    const [one, two] = [await grant(600), await grant(600)];
    const text = (message: { readonly kv: Message<"KeyValue"> | undefined }) => String(message.kv?.value);
    await expect(call("Election", "Leader", { name: "e" }).response).rejects.toMatchObject({
      details: "election: no leader",
    });
    const observed: string[] = [];
    const stream = grpc.makeServerStreamRequest(
      "/v3electionpb.Election/Observe",
      (name: string) => encode("LeaderRequest", { name }),
      (bytes: Buffer) => decode("LeaderResponse", bytes),
      "e",
    );
    stream.on("data", (message: Message<"LeaderResponse">) => {
      const isCurrent = Number(message.header?.revision) >= Number(message.kv?.mod_revision);
      observed.push(isCurrent ? text(message) : "a stale header");
    });
    stream.on("error", () => {});

    const { leader } = await call("Election", "Campaign", { name: "e", lease: one, value: Buffer.from("one") })
      .response;
    const next = call("Election", "Campaign", { name: "e", lease: two, value: Buffer.from("two") });
    await expect.poll(() => observed).toEqual(["one"]);
    await call("Election", "Proclaim", { leader, value: Buffer.from("one again") }).response;
    await expect.poll(() => observed).toEqual(["one", "one again"]);
    await call("Election", "Resign", { leader }).response;
    expect((await next.response).leader?.lease).toBe(two);
    expect(text(await call("Election", "Leader", { name: "e" }).response)).toBe("two");
    await expect.poll(() => observed).toEqual(["one", "one again", "two"]);
    await expect(call("Election", "Proclaim", { leader, value: Buffer.from("x") }).response).rejects.toMatchObject({
      details: "election: not leader",
    });
    stream.cancel();
  });

  it("are there as JSON too", async () => {
    const post = async (path: string, body: object) =>
      (await fetch(`${etcd.hosts[0]}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
    const { key } = (await post("lock/lock", { name: "anNvbg==" })) as { key: string };
    expect(Buffer.from(key, "base64").toString()).toMatch(/^json\//);
    expect(await post("lock/unlock", { key })).toHaveProperty("header");
    expect(await placesOf("json")).toBe(0);
  });
});
