import { chmodSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { newSocketName } from "../../../src/actors/attach/files.ts";
import { encodeFrame } from "../../../src/actors/attach/frames.ts";
import { machineKind } from "../../../src/actors/attach/messages.ts";
import { type ClusterEvent, RaftError, SharedCluster, Supervisor } from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { openLivenessSocket } from "../../../src/storage/lock/liveness-socket.ts";
import { PATIENT } from "../fixtures/cluster.ts";
import { newDirectory, share } from "./shared.ts";

function startShared(...parameters: ConstructorParameters<typeof SharedCluster>): Promise<SharedCluster> {
  return new SharedCluster(...parameters).open();
}

const ONE = { peers: 1 };

test("a watch and a session continue through a takeover, in a directory with a long path", async () => {
  const directory = await newDirectory(process.platform === "linux" ? "long".repeat(40) : "data");
  const [owner, attached] = [await share(directory), await share(directory)];
  expect([owner.supervisor instanceof Supervisor, attached.supervisor]).toEqual([true, undefined]);
  expect([attached.cluster, attached.peers]).toEqual([owner.cluster, [{ id: "p1" }, { id: "p2" }, { id: "p3" }]]);
  const kv = new KvClient(attached);
  const watch = kv.watch({ after: 0 });
  const large = "x".repeat(500_000);
  await new KvClient(owner).put("a", large, PATIENT);
  expect((await watch.next()).value).toMatchObject({ key: "a", value: large });
  const next = watch.next();
  await owner.stop();
  await kv.put("b", large, PATIENT);
  expect((await next).value).toMatchObject({ key: "b", value: large });
  expect(attached.supervisor).toBeInstanceOf(Supervisor);
  await attached.stop();
  await expect(kv.get("a")).rejects.toMatchObject({ code: "ERR_STOPPED" });
  expect(readdirSync(directory).sort()).toEqual(["cluster.json", "p1", "p2", "p3"]);
});

test("an attached process sees a peer's crash, and uses its next incarnation", async () => {
  const directory = await newDirectory();
  const [owner, attached] = [await share(directory, ONE), await share(directory, ONE)];
  const events = attached.events();
  await owner.supervisor?.peer("p1").crash();
  for await (const event of events) if (event.type === "crash") break;
  await owner.supervisor?.peer("p1").start();
  expect(await new KvClient(attached).append("a", "bc")).toBeGreaterThan(0);
});

test("an attached process follows the members, and can take over after they have changed", async () => {
  const directory = await newDirectory();
  const [owner, attached] = [await share(directory, ONE), await share(directory, ONE)];
  const kv = new KvClient(attached);
  const watch = kv.watch({ after: 0 });
  const events = attached.events();
  await owner.supervisor?.replacePeer("p1");
  for await (const event of events) if (event.type === "membership" && event.change === "removed") break;
  expect(attached.peers).toEqual([{ id: "p2" }]);
  await kv.put("a", 1);
  expect((await watch.next()).value).toMatchObject({ key: "a", value: 1 });
  await owner.stop();
  await kv.put("b", 2, PATIENT);
  expect(attached.supervisor?.configuration.voters).toEqual(["p2"]);
});

test("both sides must pass the option", async () => {
  const directory = await newDirectory();
  const plain = await Supervisor.start({ ...ONE, directory });
  onTestFinished(() => plain.stop());
  const refusal = { code: "ERR_DIRECTORY_IN_USE", message: expect.stringContaining("`attach: true` in both") };
  await Promise.all([1, 2, 3].map(() => expect(share(directory, ONE)).rejects.toMatchObject(refusal)));
  await plain.stop();
  await share(directory, ONE);
  await expect(Supervisor.start({ ...ONE, directory })).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
});

test("another state machine is refused, but not the same one at another path", async () => {
  const directory = await newDirectory();
  await share(directory, ONE);
  await expect(share(directory, { machine: "/app/counter.js" })).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: `machine: expected the key-value map, which the owner of ${directory} runs, got the module "counter"`,
  });
  expect(machineKind("file:///v1/src/counter.ts")).toBe(machineKind("file:///v2/dist/counter.js"));
});

test.each([2, 99])("an owner with protocol %i is refused, and the directory is unchanged", async (protocol) => {
  const directory = await newDirectory();
  mkdirSync(directory);
  const owner = openLivenessSocket(directory, newSocketName(), (socket) => {
    socket.on("error", () => {}).end(encodeFrame({ kind: "greeting", protocol, machine: "", challenge: "" }));
  });
  onTestFinished(() => owner?.close());
  const refusal = { code: "ERR_DIRECTORY_IN_USE", message: expect.stringContaining(`protocol ${protocol},`) };
  const before = readdirSync(directory);
  await expect(share(directory)).rejects.toMatchObject(refusal);
  expect(readdirSync(directory)).toEqual(before);
});

test("a dying owner, whose connections close before its lock ends, is not taken for one without the option", async () => {
  const directory = await newDirectory();
  const dying = await Supervisor.start({ ...ONE, directory });
  onTestFinished(() => dying.stop());
  const socket = openLivenessSocket(directory, newSocketName());
  onTestFinished(() => socket?.close());
  let attempts = 0;
  const next = await startShared({ ...ONE, directory, attach: true, verify: false }, async (options) => {
    // The lock file still names the holder when the first refusal is judged.
    if (++attempts === 2) await dying.stop();
    return Supervisor.start(options);
  });
  onTestFinished(() => next.stop());
  expect(next.supervisor).toBeInstanceOf(Supervisor);
});

test.skipIf(process.getuid?.() === 0)("a process that may not write the directory is refused", async () => {
  const directory = await newDirectory();
  await share(directory, ONE);
  chmodSync(directory, 0o555);
  const error = await share(directory, ONE).catch((thrown) => thrown);
  chmodSync(directory, 0o755);
  expect(error).toMatchObject({ code: "ERR_STORAGE_FAILED", cause: { code: "EACCES" } });
});

test("a takeover that fails settles the calls, and ends the events with its error", async () => {
  const directory = await newDirectory();
  const owner = await share(directory, ONE);
  const cause = new RaftError("ERR_MACHINE_MODULE", "the module is gone");
  const attached = await startShared({ ...ONE, directory, attach: true }, () => Promise.reject(cause));
  const events = attached.events();
  const never = { ...PATIENT, consistency: "local", minIndex: 1e6 } as const;
  const waiting = attached.query({ op: "size" }, never).catch((error) => error);
  await owner.stop();
  expect(await waiting).toMatchObject({ code: "ERR_STOPPED", cause });
  const seen: ClusterEvent[] = [];
  for await (const event of events) seen.push(event);
  expect(seen.at(-1)).toMatchObject({ type: "given-up", error: { code: "ERR_STOPPED", cause } });
  await attached.stop();
});

test("a takeover does not create a new cluster in place of a removed one", async () => {
  const directory = await newDirectory();
  const [owner, attached] = [await share(directory, ONE), await share(directory, ONE)];
  rmSync(directory, { recursive: true });
  await owner.stop();
  const failure = { code: "ERR_STOPPED", cause: { message: expect.stringContaining("was deleted, moved") } };
  await expect(new KvClient(attached).get("a")).rejects.toMatchObject(failure);
});

test("during a slow takeover calls wait, and a stop leaves the directory free", async () => {
  const directory = await newDirectory();
  const owner = await share(directory, ONE);
  let proceed = () => {};
  const slow = new Promise<void>((resolve) => {
    proceed = resolve;
  });
  let onStart = () => {};
  const starting = new Promise<void>((resolve) => {
    onStart = resolve;
  });
  const attached = await startShared({ ...ONE, directory, attach: true, verify: false }, async (options) => {
    onStart();
    await slow;
    return Supervisor.start(options);
  });
  await owner.stop();
  await starting;
  await expect(attached.query({ op: "size" }, { timeoutMs: 20 })).rejects.toThrow("next owner has not started yet");
  const stopped = attached.stop();
  proceed();
  await stopped;
  expect(readdirSync(directory).sort()).toEqual(["cluster.json", "p1"]);
});

test("a cluster whose supervisor has ended finds an owner again", async () => {
  const owner = await share(await newDirectory(), ONE);
  const kv = new KvClient(owner);
  await kv.put("a", 1);
  await owner.supervisor?.stop();
  expect(await kv.get("a", PATIENT)).toMatchObject({ value: 1 });
});

test("a takeover outlasts a shortage of file descriptors, and calls name it meanwhile", async () => {
  const directory = await newDirectory();
  const owner = await share(directory, ONE);
  let isShort = true;
  const attached = await startShared({ ...ONE, directory, attach: true, verify: false }, async (options) => {
    if (isShort) throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
    return Supervisor.start(options);
  });
  onTestFinished(() => attached.stop());
  const kv = new KvClient(attached);
  await owner.stop();
  await vi.waitFor(() => expect(kv.get("a", { timeoutMs: 10 })).rejects.toThrow("too many open files"), 60_000);
  isShort = false;
  expect(await kv.append("a", "x", { timeoutMs: 60_000 })).toBe(1);
});

test("a process that could not take over with its peers is refused when it attaches", async () => {
  const directory = await newDirectory();
  await share(directory, ONE);
  await expect(share(directory, { peers: 5 })).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("peers: expected [ 'p1' ]"),
  });
});
