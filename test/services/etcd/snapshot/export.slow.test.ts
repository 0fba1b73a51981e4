import { EventEmitter, once } from "node:events";
import { readdirSync } from "node:fs";
import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { Member } from "../../../../src/services/etcd/member/member.ts";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { Semaphore } from "../../../../src/services/etcd/semaphore.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { manyKeys } from "./bolt-files.ts";

useReusedThreads();

/** Starts a server whose exports stand still at each part of the history until its function in `held` is called. */
async function startHeld(keys: number) {
  const etcd = await startEtcd({ snapshot: await manyKeys(keys), peers: 1 });
  const session = connect(etcd.hosts[0] ?? "");
  const held: (() => void)[] = [];
  const parts = new EventEmitter();
  const hold = () =>
    new Promise<void>((resolve) => {
      held.push(resolve);
      parts.emit("held");
    });
  const untilHeld = async (count: number) => {
    while (held.length < count) await once(parts, "held");
    expect(held).toHaveLength(count);
  };
  const { query } = Member.prototype;
  const spy = vi.spyOn(Member.prototype, "query").mockImplementation(async function (this: Member, ...args) {
    if (args[0] === "VersionsPart") await hold();
    return query.apply(this, args);
  });
  const folder = temporaryFolder();
  vi.stubEnv("TMPDIR", folder);
  vi.stubEnv("NODE_DISABLE_COMPILE_CACHE", "1");
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    spy.mockRestore();
    for (const proceed of held) proceed();
    session.destroy();
    await etcd.stop();
  });
  const call = (path: string) => {
    const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
    return session
      .request({ ...headers, ":path": `/etcdserverpb.Maintenance/${path}` })
      .end(Buffer.alloc(5))
      .resume();
  };
  return {
    etcd,
    held,
    untilHeld,
    folder,
    save: () => call("Snapshot"),
    roundTrip: () => once(call("Status"), "close"),
  };
}

test("two snapshots are made at a time, and one whose client is gone makes way for the next", async () => {
  // Three parts.
  const { held, untilHeld, folder, save, roundTrip } = await startHeld(5_000);
  const first = save();
  await untilHeld(1);
  save();
  await untilHeld(2);
  const third = save();
  for (let round = 0; round < 10; round++) await roundTrip();
  expect(held).toHaveLength(2);
  expect(readdirSync(folder)).toEqual([]);
  first.close(8);
  await roundTrip();
  held[0]?.();
  // If the first went on, one of these three parts would be its second, and the third snapshot would not end.
  const ended = once(third, "trailers");
  for (let at = 2; at < 5; at++) {
    await untilHeld(at + 1);
    held[at]?.();
  }
  expect((await ended)[0]["grpc-status"]).toBe("0");
  expect(held).toHaveLength(5);
});

test("a lease that ends while the history is written is in the snapshot, like its keys", async () => {
  const { etcd, held, untilHeld, save } = await startHeld(1);
  const ID = 0x7172737475767778n;
  await etcd.supervisor.propose(["LeaseGrant", encode("LeaseGrantRequest", { ID, TTL: 600 }), null]);
  const chunks = save().toArray();
  await untilHeld(1);
  await etcd.expire(ID);
  held[0]?.();
  expect(Buffer.concat(await chunks).includes(encode("StoredLease", { ID, TTL: 600 }))).toBe(true);
});

test("a task that is aborted while it waits never runs, and takes no slot", async () => {
  const slots = new Semaphore(1);
  const ran: string[] = [];
  const never = new AbortController().signal;
  const aborted = new AbortController();
  const all = Promise.allSettled([
    slots.run(never, () => Promise.reject(new Error("failed"))),
    slots.run(aborted.signal, async () => void ran.push("aborted")),
    slots.run(never, async () => void ran.push("last")),
  ]);
  aborted.abort();
  expect((await all).map(({ status }) => status)).toEqual(["rejected", "rejected", "fulfilled"]);
  expect(ran).toEqual(["last"]);
});
