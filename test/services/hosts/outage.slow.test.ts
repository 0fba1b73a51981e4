import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { restore } from "../../../src/actors/app/backups.ts";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { open } from "../../../src/services/object/open.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { Account } from "../object/history/fixtures/accounts.ts";

const LOCAL = { ...PATIENT, consistency: "local" } as const;

class Bell {
  static readonly reads = ["get"] as const;
  rings = 0;
  *ring(sound: string) {
    this.rings++;
    yield sound;
  }
  get(): number {
    return this.rings;
  }
}

/** An etcd that can be stopped, and started again at the same address: as it was, or from its backup. */
async function startServer() {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-away-"));
  let server = await startEtcd({ peers: 1, directory: join(folder, "first") });
  onTestFinished(async () => {
    await server.stop();
    await rm(folder, { recursive: true, force: true });
  });
  const port = Number(server.hosts[0]?.split(":").at(-1));
  const start = async (name = "first") => {
    server = await startEtcd({ peers: 1, directory: join(folder, name), port });
  };
  return {
    etcd: { hosts: server.hosts, prefix: "test/" },
    start: () => start(),
    stop: () => server.stop(),
    backup: () => server.supervisor.backup(join(folder, "backup")),
    async restore() {
      await restore(join(folder, "backup"), join(folder, "restored"));
      await start("restored");
    },
  };
}

async function crashOf(host: Host): Promise<void> {
  for await (const { type } of host.events()) if (type === "crash") return;
}

it("sessions continue after a restore, and a watch whose position is lost ends", async () => {
  const server = await startServer();
  // No death is allowed: the reload does not count as one.
  await using host = await Host.start({ etcd: server.etcd, restart: { intensity: 0 } });
  const [gap, doubting, foreign, unknown, fresh] = Array.from({ length: 5 }, () => new KvClient(host)) as [
    KvClient,
    KvClient,
    KvClient,
    KvClient,
    KvClient,
  ];
  await doubting.put("doubt", "", PATIENT);
  await gap.put("gap", "kept,", PATIENT);
  const early = gap.watch({ key: "gap", after: 0 });
  await early.next();
  await server.backup();
  for (const kv of [foreign, unknown, gap, doubting]) await kv.put("lost", 1, PATIENT);
  const late = gap.watch({ key: "lost", after: doubting.lastSeen - 1 });
  await late.next();
  const seen = doubting.lastSeen;
  await server.stop();
  const doubted = raftError(doubting.append("doubt", "x", PATIENT));
  await Promise.all([crashOf(host), server.restore()]);

  // Its session gets the id that `foreign` has.
  const opened = fresh.put("fresh", 1, PATIENT);
  expect(await doubted).toMatchObject({ code: "ERR_SESSION_EXPIRED", outcome: "unknown" });
  await opened;
  expect(await doubting.get("doubt", LOCAL)).toMatchObject({ value: "" });
  expect(doubting.lastSeen).toBeLessThan(seen);
  for (const [key, kv] of Object.entries({ foreign, unknown, gap, doubting })) {
    expect(await kv.get("lost", LOCAL)).toBeUndefined();
    await Promise.all(["a", "b", "c"].map((text) => kv.append(key, text, PATIENT)));
    expect((await kv.get(key, LOCAL))?.value).toBe(key === "gap" ? "kept,abc" : "abc");
  }
  // The log is longer again than it was.
  expect(await raftError(late.next())).toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
  expect((await early.next()).value).toMatchObject({ value: "kept,a" });
});

it("a watch of a query follows the state back when etcd is restored", async () => {
  const server = await startServer();
  await using host = await Host.start({ etcd: server.etcd });
  const kv = new KvClient(host);
  await kv.put("kept", 1, PATIENT);
  await server.backup();
  await kv.put("lost", 1, PATIENT);
  const sizes = host.watch({ op: "size" });
  expect((await sizes.next()).value).toBe(2);
  const restored = sizes.next();
  await server.stop();
  await Promise.all([crashOf(host), server.restore()]);
  expect((await restored).value).toBe(1);
  const stopped = raftError(sizes.next());
  await host.stop();
  expect(await stopped).toMatchObject({ code: "ERR_STOPPED" });
});

it("an object continues after a restore, and so do its readers unless their event is lost", async () => {
  const server = await startServer();
  await using bell = await replicate(Bell, { etcd: server.etcd });
  await bell.with(PATIENT).ring("kept");
  const early = bell.events({ after: 0 });
  await early.next();
  await server.backup();
  await bell.with(PATIENT).ring("lost");
  const late = bell.events({ after: 1 });
  await late.next();
  await server.stop();
  await Promise.all([crashOf(bell.host), server.restore()]);
  for (const sound of ["new", "newer"]) await bell.with(PATIENT).ring(sound);
  expect(await bell.with(LOCAL).get()).toBe(3);
  expect((await early.next()).value).toEqual({ event: "new", position: 2, eventId: expect.any(String) });
  expect(await raftError(late.next())).toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
});

it("so do the followers of a history, unless they have passed an entry that is lost or replaced", async () => {
  const server = await startServer();
  await using app = await open({ Account, Other: class extends Account {} }, { etcd: server.etcd });
  const add = (id: string) => app.Account.get(id, PATIENT).add(1);
  const follow = (after: number) => app.Account.changes({ after, follow: true });
  await add("kept");
  const early = follow(0);
  await early.next();
  await server.backup();
  await app.Other.get("lost", PATIENT).add(1);
  await add("lost");
  const late = follow(2);
  await late.next();
  await server.stop();
  await Promise.all([crashOf(app.host), server.restore()]);
  for (const id of ["new", "newer", "newest"]) await add(id);
  expect((await early.next()).value).toMatchObject({ id: "new", position: 2 });
  expect(await raftError(late.next())).toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
});

it("while etcd is away, calls name the cause and their own timeout, and readers wait", async () => {
  const server = await startServer();
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  await using host = await Host.start({ etcd: server.etcd, logger });
  await using bell = await replicate(Bell, { etcd: { ...server.etcd, prefix: "bell/" } });
  const kv = new KvClient(host);
  await kv.put("key", 1, PATIENT);
  // The first event is preceded by a command of its own, whose failure would leave the call certainly not applied.
  await bell.with(PATIENT).ring("first");
  await server.stop();
  const heard = bell.events({ after: 1 }).next();
  const watched = kv.watch({ after: kv.lastSeen, key: "back" }).next();
  for (const one of [host, bell.host]) {
    const query = () => raftError(one.query({ op: "size" }, { timeoutMs: 100 }));
    await vi.waitFor(async () => expect((await query()).message).toContain("etcd at"), 30_000);
  }
  // Longer than the first attempt of a query, and than the default timeout of the readers' queries.
  const wait = { timeoutMs: 5_200 };
  const calls = [
    [host.propose({ op: "put", key: "key", value: 2 }, wait), "ERR_UNKNOWN_OUTCOME", "unknown"],
    [host.query({ op: "size" }, wait), "ERR_TIMEOUT", "not-applied"],
    [kv.put("key", 3, wait), "ERR_UNKNOWN_OUTCOME", "unknown"],
    [kv.get("key", wait), "ERR_TIMEOUT", "not-applied"],
    [new KvClient(host).put("key", 4, wait), "ERR_TIMEOUT", "not-applied"],
    [bell.with(wait).ring("away"), "ERR_UNKNOWN_OUTCOME", "unknown"],
    [bell.with(wait).get(), "ERR_TIMEOUT", "not-applied"],
  ] as const;
  await Promise.all(
    calls.map(async ([call, code, outcome]) => {
      const error = await raftError(call);
      expect(error).toMatchObject({
        code,
        outcome,
        message: expect.stringContaining("within 5200 ms: etcd at 127.0.0.1:"),
      });
      const { cause } = outcome === "unknown" ? (error.cause as Error) : error;
      expect(cause).toMatchObject({ message: expect.stringMatching(/^etcd at/) });
    }),
  );
  expect(logger.warn).toHaveBeenCalledWith(expect.stringMatching(/^etcd at/), expect.anything());
  await server.start();
  await kv.put("back", 1, PATIENT);
  await bell.with(PATIENT).ring("back");
  expect((await watched).value).toMatchObject({ key: "back" });
  expect((await heard).value).toMatchObject({ position: 2 });
  expect(logger.info).toHaveBeenCalledWith("requests to etcd succeed again", {});
});
