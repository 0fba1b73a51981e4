import { setImmediate as tick } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createGates } from "../../../../src/actors/shared/gates.ts";
import { isFrozen } from "../../../../src/actors/shared/pause.ts";
import { createStatusTable, StatusTable } from "../../../../src/actors/shared/status-table.ts";
import { PeerLifecycle } from "../../../../src/actors/supervision/peers/peer-lifecycle.ts";
import { PeerStops } from "../../../../src/actors/supervision/peers/peer-stops.ts";
import { firstRoster } from "../../../../src/actors/transport/roster.ts";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { type Call, orders, stateAfter } from "../../fixtures/call-orders.ts";

interface ThreadOptions {
  data: { gate: number; pauses: Int32Array };
  onMessage(event: object): void;
  onExit(exit: object): void;
}

// Each step of a launch, a pause, a handover and a stop takes one tick, so a number of ticks selects a phase.

vi.mock("../../../../src/timers.ts", async (original) => ({ ...(await original()), delay: () => tick() }));
vi.mock("../../../../src/actors/supervision/peers/peer-thread.ts", () => ({
  PeerThread: class {
    up = Promise.withResolvers<void>();
    wedged = Promise.withResolvers<void>();
    exit = Promise.withResolvers<void>();
    exited = this.exit.promise;
    rpc = { on() {} };
    cell = { watermark: {} };
    isEnding = false;
    pauses: Int32Array;
    gate: number;

    constructor(options: ThreadOptions) {
      this.pauses = options.data.pauses;
      this.gate = options.data.gate;
      this.up.promise.catch(() => {});
      void this.run(options);
    }

    async run({ onMessage, onExit }: ThreadOptions) {
      await tick();
      onMessage({ kind: "up" });
      do {
        await tick();
        // `freezeIfAsked`, without blocking.
        Atomics.compareExchange(this.pauses, 0, 1, 2);
      } while (!this.isEnding);
      onExit({ code: 1 });
      this.exit.resolve();
    }

    async requestStop() {
      await tick();
      if (isFrozen(this.pauses, 0)) throw new Error("a frozen thread cannot close its store");
    }

    terminate() {
      this.isEnding = true;
      return this.exited;
    }
  },
}));

/** The restarts that are scheduled. */
const timers = new Set<() => void>();
NODE_CLOCK.after = (_ms, task) => {
  timers.add(task);
  return () => void timers.delete(task);
};

function createPeer({ restarts = false, leads = false, verify = () => tick() }) {
  const word = () => new Int32Array(new SharedArrayBuffer(4));
  const pauses = word();
  const roster = firstRoster(["p1"]);
  const statusTable = new StatusTable(createStatusTable(roster), roster);
  const peer = new PeerLifecycle({
    id: "p1",
    position: 0,
    restart: restarts && { intensity: 10, periodMs: 1, backoffMs: [1, 1] },
    verify: (signal: AbortSignal) => verify().then(() => signal.throwIfAborted()),
    emit() {},
    gates: new Int32Array(createGates()),
    pauses,
    wakeups: word(),
    statusTable,
    claims: { claim: () => tick({ path: "p1", hold: "hold" }), onEnd() {} },
    network: { down() {} },
    watermarks: { load() {}, of() {} },
    data: () => ({ pauses }),
    preloads: { areRun: false },
  } as never);
  const stops = new PeerStops({ leader: leads ? "p1" : undefined, handOver: () => tick() }, () => peer);
  const call = (name: Call) =>
    name === "stop" || name === "crash" ? stops[name]("p1") : stops.after("p1", () => peer[name]());
  return { peer, call, pauses, state: () => statusTable.status("p1").state };
}

async function ticks(count: number): Promise<void> {
  for (let left = count; left > 0; left--) await tick();
}

/** A launch claims, verifies, claims again, and opens the store. */
const LAUNCH_TICKS = 4;

test.each([
  { restarts: false, leads: false },
  { restarts: false, leads: true },
  { restarts: true, leads: false },
  { restarts: true, leads: true },
])("overlapping calls end as if each were awaited, in every phase: %o", async (options) => {
  async function play(calls: Call[], phase: number, gap: number): Promise<void> {
    const { peer, call, pauses, state } = createPeer(options);
    const pending = [];
    for (const [at, name] of calls.entries()) {
      pending.push(call(name).catch((error) => error));
      await ticks(at === 0 ? phase : gap);
    }
    const errors = await Promise.all(pending);
    for (const restart of timers) restart();
    timers.clear();
    await ticks(LAUNCH_TICKS + 1);
    const wanted = stateAfter(calls, options.restarts);
    // Only a start or a pause may fail, and only if the peer is wanted down then or later.
    const mayFail = (at: number) =>
      ["start", "pause"].includes(calls[at] as Call) &&
      calls.some((_, to) => to >= at && stateAfter(calls.slice(0, to + 1)) === "down");
    const unexpected = errors.filter((error, at) => error && !(error.code === "ERR_PEER_DOWN" && mayFail(at)));
    const found = [state(), peer.hasThread, isFrozen(pauses, 0), peer.isStarting, unexpected];
    await peer.stop();
    const expected = [wanted, wanted !== "down", wanted === "paused", false, []];
    expect(found, `${calls} in phase ${phase}, ${gap} ticks apart`).toEqual(expected);
  }
  for (const calls of orders(3)) {
    for (let phase = 0; phase <= LAUNCH_TICKS; phase++) {
      for (const gap of [0, 1]) await play(["start", ...calls], phase, gap);
    }
  }
});

test("a pause of a peer whose start fails rejects with ERR_PEER_DOWN, and is forgotten", async () => {
  const cause = new RaftError("ERR_STORAGE_FAILED", "the store cannot be read");
  const { peer, state } = createPeer({ verify: vi.fn(() => tick()).mockRejectedValueOnce(cause) });
  const results = await Promise.allSettled([peer.start(), peer.pause()]);
  expect(results).toMatchObject([{ reason: cause }, { reason: { code: "ERR_PEER_DOWN", cause } }]);
  await peer.start();
  expect(state()).toBe("up");
  await peer.stop();
});
