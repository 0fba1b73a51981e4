import { EventEmitter, once } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { createGates } from "../../../../src/actors/shared/gates.ts";
import { createStatusTable, StatusTable } from "../../../../src/actors/shared/status-table.ts";
import { PeerLifecycle, type PeerLifecycleOptions } from "../../../../src/actors/supervision/peers/peer-lifecycle.ts";
import { FirstElection } from "../../../../src/actors/supervision/start/first-election.ts";
import type { Network } from "../../../../src/actors/transport/network.ts";
import { firstRoster } from "../../../../src/actors/transport/roster.ts";
import { VersionAdmission } from "../../../../src/cluster/deploy/version-admission.ts";
import type { EventData } from "../../../../src/cluster/monitoring/cluster-event.ts";
import { createMachineCalls, MachineCalls } from "../../../../src/cluster/threads/machine-calls.ts";
import { Preloads } from "../../../../src/cluster/threads/preloads.ts";
import { raftError } from "../../fixtures/cluster.ts";

/** Whether the gate of the peer can be taken. If not, its thread hangs in native code. */
let gate: (took: boolean) => void = () => {};

vi.mock("../../../../src/storage/gate.ts", async (original) => ({
  ...(await original<typeof import("../../../../src/storage/gate.ts")>()),
  takeGate: () =>
    new Promise<boolean>((resolve) => {
      gate = resolve;
    }),
}));

/** The error with which the system refuses a new thread; undefined if it does not. */
let noThread: Error | undefined;

/** The thread that was started last. */
let lastThread: EventEmitter | undefined;

// vitest.config.ts puts this module in the place of src/cluster/threads/thread.ts.
vi.mock("../../../built/thread.ts", () => ({
  startRun() {
    if (noThread !== undefined) throw noThread;
    const worker = new EventEmitter();
    lastThread = worker;
    setImmediate(() => worker.emit("message", { kind: "up" }));
    onTestFinished(() => void worker.emit("exit", 1));
    return worker;
  },
}));

function lifecycle(
  emit: (event: EventData) => void,
  restart: PeerLifecycleOptions["restart"] = false,
  verify?: PeerLifecycleOptions["verify"],
): PeerLifecycle {
  const words = () => new Int32Array(new SharedArrayBuffer(4));
  return new PeerLifecycle({
    id: "p1",
    position: 0,
    restart,
    verify,
    stuckMs: 0,
    channel() {},
    emit,
    gates: new Int32Array(createGates()),
    pauses: words(),
    wakeups: words(),
    statusTable: new StatusTable(createStatusTable(firstRoster(["p1"])), firstRoster(["p1"])),
    startsCold: true,
    onNotice() {},
    calls: new MachineCalls(createMachineCalls(1), 0),
    claims: {
      claim: async () => ({ id: "p1", path: "p1", store: "store", born: true, hold: "hold" }),
      markInitialized: async () => {},
      probe() {},
      onEnd() {},
    },
    network: { down(_peer, _incarnation) {} } as Network,
    watermarks: { load: async () => {}, of: () => undefined, raise() {} },
    versions: new VersionAdmission(() => {}),
    firstElection: new FirstElection(["p1"], () => {}),
    mayJoin: Promise.resolve(),
    preloads: new Preloads([]),
    data: () => ({ settings: { machine: {} } }) as ReturnType<PeerLifecycleOptions["data"]>,
  });
}

it("a start that waits for the old thread fails if that hangs in native code", async () => {
  const events: EventData[] = [];
  const peer = lifecycle((event) => void events.push(event));
  await peer.start();
  const crash = raftError(peer.crash());
  const start = raftError(peer.start());
  gate(false);
  expect(await crash).toMatchObject({ code: "ERR_WEDGED" });
  expect(await start).toMatchObject({ code: "ERR_WEDGED" });
  expect(events).toEqual([
    { type: "up", peer: "p1", incarnation: 0 },
    { type: "wedged", peer: "p1" },
  ]);
  // Later starts fail without waiting.
  expect(await raftError(peer.start())).toMatchObject({ code: "ERR_WEDGED" });
});

it("a thread that runs out of memory while it is being stopped is reported as crashed", async () => {
  const events: EventData[] = [];
  const peer = lifecycle((event) => void events.push(event));
  await peer.start();
  const stopped = peer.stop(false);
  const thread = lastThread as EventEmitter;
  thread.emit("error", Object.assign(new Error("out of memory"), { code: "ERR_WORKER_OUT_OF_MEMORY" }));
  thread.emit("exit", 1);
  thread.removeAllListeners();
  gate(false);
  await stopped;
  expect(events).toMatchObject([
    { type: "up" },
    { type: "crash", error: { message: expect.stringContaining("out of memory") } },
    { type: "down" },
  ]);
});

it.each([
  ["marked as failed if restarts are disabled", false, "given-up"],
  ["retried according to the policy", { intensity: 1, periodMs: 1_000, backoffMs: [60_000, 60_000] }, "restart"],
] as const)(
  "a peer for which the system has no thread is %s, and the event gives the reason",
  async (_what, restart, type) => {
    noThread = new Error("ERR_WORKER_INIT_FAILED: EAGAIN");
    onTestFinished(() => {
      noThread = undefined;
    });
    const events: EventData[] = [];
    const peer = lifecycle((event) => void events.push(event), restart);
    expect(await raftError(peer.start())).toMatchObject({ code: "ERR_STOPPED", cause: noThread });
    const error = expect.objectContaining({ message: expect.stringContaining("EAGAIN") });
    expect(events).toEqual([expect.objectContaining({ type, peer: "p1", error })]);
    await peer.stop();
  },
);

it("verifies the store until that has succeeded, once for concurrent starts", async () => {
  const verify = vi.fn(async () => {}).mockRejectedValueOnce(new Error("unreadable"));
  const peer = lifecycle(() => {}, false, verify);
  await expect(peer.start()).rejects.toThrow("unreadable");
  await Promise.all([peer.start(), peer.start()]);
  lastThread?.emit("exit", 1);
  lastThread?.removeAllListeners();
  await peer.start();
  expect(verify).toHaveBeenCalledTimes(2);
});

it("a stop aborts the verification, and waits for its end", async () => {
  const order: string[] = [];
  const verify = async (signal: AbortSignal) => {
    order.push("begun");
    await once(signal, "abort");
    await new Promise((resolve) => setImmediate(resolve));
    order.push("ended");
    signal.throwIfAborted();
  };
  const peer = lifecycle(() => {}, false, verify);
  const start = raftError(peer.start());
  await vi.waitFor(() => expect(order).toEqual(["begun"]));
  await peer.stop();
  expect(order).toEqual(["begun", "ended"]);
  expect(await start).toMatchObject({ code: "ERR_PEER_DOWN" });
});
