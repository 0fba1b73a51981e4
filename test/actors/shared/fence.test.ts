import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { createGates, nextGate } from "../../../src/actors/shared/gates.ts";
import type { PeerControl, PeerData, PeerEvent } from "../../../src/actors/shared/protocol.ts";
import { createStatusTable } from "../../../src/actors/shared/status-table.ts";
import { createLinks } from "../../../src/actors/transport/link-memory.ts";
import { firstRoster } from "../../../src/actors/transport/roster.ts";
import { wake } from "../../../src/actors/transport/wakeup.ts";
import { momentNow } from "../../../src/base/time/moment.ts";
import { AppEnd, createChannelMemory } from "../../../src/cluster/client/channel-ends.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import { createWriteCounters } from "../../../src/cluster/kv/map/write-counters.ts";
import type { Settings } from "../../../src/cluster/options/settings.ts";
import { createMachineCalls } from "../../../src/cluster/threads/machine-calls.ts";
import { spawnThread } from "../../../src/cluster/threads/thread.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { EntryKind, packEntries } from "../../../src/raft/entry.ts";
import { createFence, Fence } from "../../../src/storage/lock/fence.ts";

/** Long enough for a peer to do what it should not. */
const MS = 300;

test("a peer behind a closed fence opens no store, saves nothing, and answers nobody", async () => {
  const path = join(mkdtempSync(join(tmpdir(), "flotilla-fence-")), "a");
  mkdirSync(path);
  const words = () => new SharedArrayBuffer(4);
  const shared = {
    gates: createGates(),
    statusTable: createStatusTable(firstRoster(["a"])),
    calls: createMachineCalls(1),
    pauses: words(),
    wakeups: words(),
    fence: createFence(),
    links: createLinks(1),
    watchers: words(),
    writeBackLock: words(),
    archive: new SharedArrayBuffer(24),
    diskFaults: words(),
    intake: words(),
    writes: createWriteCounters(),
    wallOffset: new SharedArrayBuffer(8),
  };
  const [rpc, channel] = [new MessageChannel(), new MessageChannel()];
  const settings: Settings = {
    machine: { module: undefined, options: undefined },
    durability: "disk",
    verify: false,
    checks: checksOf(true),
    scrub: false,
    repair: false,
    quiesce: false,
    routing: "direct",
    restart: false,
    heartbeatMs: 50,
    electionMs: [150, 300],
    maxClockDrift: 0,
    cacheBytes: 1 << 20,
    maxPendingBytes: 1 << 20,
    seed: 1,
    trace: false,
    record: undefined,
    archive: undefined,
    snapshotEvery: 0,
    stuckMs: 0,
  };
  const data: PeerData = {
    id: "a",
    roster: firstRoster(["a"]),
    path,
    born: false,
    watermark: undefined,
    watermarkCell: new SharedArrayBuffer(24),
    progress: new Int32Array(new SharedArrayBuffer(4)),
    coldStart: true,
    awaitsMigration: true,
    settings,
    shared,
    leftOut: [],
    identity: { cluster: "c", peer: "a", store: "s" },
    former: [],
    configuration: { voters: ["a"] },
    gate: nextGate(new Int32Array(shared.gates)) ?? 0,
    rpc: rpc.port2,
    channel: channel.port2,
    channelMemory: createChannelMemory(),
  };
  const thread = spawnThread("actors/peer/peer", { workerData: data, transferList: [rpc.port2, channel.port2] });
  onTestFinished(async () => {
    await thread.terminate();
    rpc.port1.close();
    channel.port1.close();
    rmSync(join(path, ".."), { recursive: true, force: true });
  });
  const notices: PeerEvent["kind"][] = [];
  thread.on("error", (error: Error) => notices.push(error.message as "failed"));
  thread.on("message", ({ kind }: PeerEvent) => {
    if (kind !== "configuration") notices.push(kind);
    if (kind === "opened") thread.postMessage({ kind: "enable-network" } satisfies PeerControl);
  });
  const replies: ChannelReply[] = [];
  const app = new AppEnd(channel.port1, data.channelMemory);
  app.listen(
    (reply) => replies.push(reply),
    () => {},
  );
  const fence = new Fence(shared.fence);
  /** Holds it open until that has happened. */
  const openUntil = (isSo: () => boolean) =>
    expect
      .poll(
        () => {
          fence.open(momentNow());
          return isSo();
        },
        { timeout: 60_000 },
      )
      .toBe(true);

  await new Promise((resolve) => thread.once("online", resolve));
  await delay(MS);
  expect(readdirSync(path)).toEqual([]);
  await openUntil(() => replies.some((reply) => reply.kind === "leader" && reply.leader === "a"));
  await openUntil(() => notices.includes("up"));

  fence.close();
  const packed = packEntries(EntryKind.command, [pack({ op: "put", key: "key", value: 1 })]);
  app.send({ kind: "propose", firstId: 1, count: 1, packed, notifyAppended: true });
  wake(new Int32Array(shared.wakeups), 0);
  await delay(MS);
  const answers = () => replies.filter(({ kind }) => kind !== "leader").map(({ kind }) => kind);
  expect(answers()).toEqual([]);
  await openUntil(() => answers().length === 2);
  expect(answers()).toEqual(["appended", "results"]);
});

test("a fence that nobody opens again closes by itself, also while the machine sleeps", () => {
  const words = createFence();
  const fence = new Fence(words);
  const { monotonic, wall } = momentNow();
  fence.open({ monotonic, wall });
  fence.awaitFence();
  for (const at of [
    { monotonic: monotonic - 10_000, wall },
    { monotonic, wall: wall - 10_000 },
  ]) {
    fence.open(at);
    expect(isOpen(words)).toBe(false);
  }
});

/** Whether somebody would awaitFence, without doing so. */
function isOpen(words: SharedArrayBuffer): boolean {
  const wait = Atomics.wait;
  let isBlocked = false;
  Atomics.wait = () => {
    isBlocked = true;
    throw new Error("blocked");
  };
  try {
    new Fence(words).awaitFence();
  } catch {
    // Reported below.
  } finally {
    Atomics.wait = wait;
  }
  return !isBlocked;
}
