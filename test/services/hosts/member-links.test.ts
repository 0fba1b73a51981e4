import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
} from "@grpc/grpc-js";
import { expect, it, onTestFinished } from "vitest";
import { CODES, EtcdError, refusal } from "../../../src/services/etcd/errors.ts";
import { type Fields, METHODS, type MethodName } from "../../../src/services/etcd/proto/messages.ts";
import { encode } from "../../../src/services/etcd/proto/protobuf.ts";
import { REQUEST_TIMEOUT_MS } from "../../../src/services/hosts/connection/etcd.ts";
import { Members } from "../../../src/services/hosts/connection/members.ts";
import { at } from "../../../src/services/hosts/moving/move.ts";
import { parseEtcdOptions } from "../../../src/services/hosts/options.ts";

const TIMEOUT_MS = 60_000;
const DEADLINE = new EtcdError("DEADLINE_EXCEEDED", "no answer in time");
const SERVICES = { Authenticate: "Auth", Range: "KV", Txn: "KV", Defragment: "Maintenance", Watch: "Watch" } as const;

/** A member whose answers are scripted, and a connection to it with a user. The n-th login gets the token "n". */
async function setUp() {
  /** The next answer to each method. The default is an empty response. */
  const next = new Map<MethodName, EtcdError | Fields<"WatchResponse">>();
  /** The methods that were called, each with its token. */
  const calls: string[] = [];
  /** The requests that get no answer, as in `calls`. */
  const hanging = new Set<string>();
  let logins = 0;
  const server = new Server();
  for (const name of Object.keys(SERVICES) as (keyof typeof SERVICES)[]) {
    const answer = ({ metadata }: Pick<ServerUnaryCall<unknown, unknown>, "metadata">, send: sendUnaryData<object>) => {
      calls.push([name, ...metadata.get("token")].join(" "));
      if (hanging.has(calls.at(-1) as string)) return;
      const scripted = next.get(name) ?? (name === "Authenticate" ? { token: String(++logins) } : {});
      next.delete(name);
      if (scripted instanceof EtcdError) send({ code: CODES[scripted.code], details: scripted.message });
      else send(null, scripted);
    };
    const stream = (call: ServerDuplexStream<unknown, unknown>) =>
      answer(call, (error, response) => (error === null ? call.write(response) : call.emit("error", error)));
    const path = `/etcdserverpb.${SERVICES[name]}/${name}`;
    const serialize = (response: unknown) => encode(METHODS[name][1], response as object);
    server.register(
      path,
      name === "Watch" ? stream : answer,
      serialize,
      () => ({}),
      name === "Watch" ? "bidi" : "unary",
    );
  }
  // Like etcd's proxy, this cancels a stream that the client has half-closed before the response.
  const keepAlive = (call: ServerDuplexStream<unknown, unknown>) => {
    call.on("data", () => setTimeout(() => call.writable && call.write({ TTL: 10 }), 50));
    call.on("end", () => call.end());
  };
  const serialize = (response: unknown) => encode("LeaseKeepAliveResponse", response as object);
  server.register("/etcdserverpb.Lease/LeaseKeepAlive", keepAlive, serialize, () => ({}), "bidi");
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    ),
  );
  const options = { hosts: `127.0.0.1:${port}`, prefix: "p/", auth: { username: "app", password: "secret" } };
  const members = await Members.connect(parseEtcdOptions(options));
  onTestFinished(() => {
    members.close();
    server.forceShutdown();
  });
  const call = (name: "Range" | "Txn") => members.call(0, name, {}, TIMEOUT_MS);
  /** Resolves with a watch's first response, or with its error. */
  const watch = () => new Promise((resolve) => members.watch(0, {}, { onResponse: resolve, onEnd: resolve }));
  return { members, options, next, hanging, calls, call, watch };
}

it.each([
  ["a response", { canceled: true, cancel_reason: "permission denied" }, "the watch was refused: permission denied"],
  ["an error", new EtcdError("UNAUTHENTICATED", "etcdserver: invalid auth token"), "etcdserver: invalid auth token"],
])("a watch that is refused with %s ends, and the next one has a new token", async (_, answer, message) => {
  const { next, calls, watch } = await setUp();
  next.set("Watch", answer);
  expect(await watch()).toMatchObject({ message });
  await watch();
  expect(calls).toEqual(["Authenticate", "Watch 1", "Authenticate", "Watch 2"]);
});

it("a watch whose revision is compacted delivers that response", async () => {
  const { next, watch } = await setUp();
  next.set("Watch", { canceled: true, compact_revision: 7 });
  expect(await watch()).toMatchObject({ compact_revision: 7 });
});

it("a watch that is cancelled during the login is never created", async () => {
  const { members, calls, watch } = await setUp();
  members.watch(0, {}, { onResponse: () => {}, onEnd: () => {} })();
  await watch();
  expect(calls).toEqual(["Authenticate", "Watch 1"]);
});

it("nothing connects again after the connection was closed", async () => {
  const { members, calls, call } = await setUp();
  await call("Range");
  members.watch(0, {}, { onResponse: () => {}, onEnd: () => {} });
  members.close();
  await expect(call("Range")).rejects.toThrow("the connection was closed");
  expect(calls).toEqual(["Authenticate", "Range 1"]);
});

it("a user needs no token while etcd has no authentication", async () => {
  const { next, calls, call } = await setUp();
  next.set("Authenticate", refusal("authNotEnabled"));
  await call("Range");
  expect(calls).toEqual(["Authenticate", "Range"]);
});

it("a token with which requests hang is replaced, as after a restore", async () => {
  const { members, next, calls, call } = await setUp();
  await call("Txn");
  next.set("Range", DEADLINE);
  await expect(members.call(0, "Range", {}, REQUEST_TIMEOUT_MS)).rejects.toMatchObject({ code: DEADLINE.code });
  await expect.poll(() => call("Txn").then(() => calls), { timeout: TIMEOUT_MS }).toContain("Txn 2");
});

it("a slow member that misses a short deadline causes no login", async () => {
  const { members, next, calls, call } = await setUp();
  await call("Txn");
  next.set("Range", DEADLINE);
  await expect(members.call(0, "Range", {}, REQUEST_TIMEOUT_MS - 1)).rejects.toMatchObject({ code: DEADLINE.code });
  await call("Txn");
  await call("Txn");
  expect(calls).toEqual(["Authenticate", "Txn 1", "Range 1", "Txn 1", "Txn 1"]);
});

it("a silent member does not cost the token", async () => {
  const { next, hanging, calls, call } = await setUp();
  await call("Txn");
  next.set("Range", DEADLINE);
  hanging.add("Range");
  await expect(call("Range")).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  await call("Txn");
  expect(calls.filter((name) => name.startsWith("Txn"))).toEqual(["Txn 1", "Txn 1"]);
});

it("a keep-alive leaves its stream open until the response", async () => {
  const { members } = await setUp();
  expect(await members.call(0, "LeaseKeepAlive", { ID: 1n }, TIMEOUT_MS)).toMatchObject({ TTL: 10 });
});

it("a member that demands a user tells its cluster in a login", async () => {
  const { members, options, next } = await setUp();
  next.set("Range", refusal("userEmpty")).set("Authenticate", { header: { cluster_id: 7n } });
  expect(await members.clusterAt(options.hosts)).toBe(7n);
});

it("a member is defragmented as the user", async () => {
  const { members, calls } = await setUp();
  await members.defragment(0);
  expect(calls).toEqual(["Authenticate", "Defragment 1"]);
});

it("a refusal remains the cause of a stall until the same method succeeds", async () => {
  const { members, next, call } = await setUp();
  const stalls: unknown[] = [];
  members.onStall = (error) => stalls.push(error?.message);
  next.set("Txn", refusal("permissionDenied"));
  await expect(call("Txn")).rejects.toThrow("permission denied");
  await call("Range");
  expect(stalls).toEqual([expect.stringContaining("permission denied")]);
  await call("Txn");
  expect(stalls.slice(1)).toEqual([undefined]);
});

it("a move that etcd denies says what to check", async () => {
  const { options } = await setUp();
  const moving = at(options, new AbortController().signal, () => Promise.reject(refusal("permissionDenied")));
  await expect(moving).rejects.toThrow('the user has access to the prefix "p/"');
});

it("a private key without its certificate is an invalid option", async () => {
  const { options } = await setUp();
  const settings = parseEtcdOptions({ ...options, credentials: { privateKey: Buffer.from("a key") } });
  await expect(Members.connect(settings)).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("etcd.credentials: "),
  });
});
