import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { hashSeed, seededRandom } from "../../base/random.ts";
import { encodeReply } from "../../machine/codec.ts";
import { watchProgress } from "../../machine/command-clock.ts";
import { loadMachine, mayNeedPreloads } from "../../machine/load.ts";
import { DEFAULT_LIMITS } from "../../raft/options.ts";
import { heldGate } from "../../storage/gate.ts";
import { LmdbStore } from "../../storage/lmdb.ts";
import { setImmediate, wallNow } from "../../timers.ts";
import { RecordFile, recordPath } from "../recording/record-file.ts";
import { RecordedRaft } from "../recording/recorded-raft.ts";
import { PeerEnd } from "../shared/channel-ends.ts";
import { Fence } from "../shared/fence.ts";
import { MachineCalls } from "../shared/machine-calls.ts";
import { monotonicNow } from "../shared/monotonic.ts";
import { freezeIfAsked, isFrozen } from "../shared/pause.ts";
import { type ChannelRequest, errorData, type PeerControl, type PeerData, type PeerEvent } from "../shared/protocol.ts";
import { StatusTable } from "../shared/status-table.ts";
import { endWhenFailed } from "../threads/end-when-failed.ts";
import { DirectLinks } from "../transport/direct-links.ts";
import { SupervisedLinks } from "../transport/links.ts";
import { Mailbox, messagesOf } from "../transport/mailbox.ts";
import { sleep, wakeupCount } from "../transport/wakeup.ts";
import type { Delivery } from "../transport/wire.ts";
import { Driver } from "./driver.ts";
import { fencedStore } from "./fenced-store.ts";
import { freeBuffer } from "./free-buffer.ts";
import { rehearse } from "./rehearsal.ts";
import { dozeTimesOf, timingOf } from "./timing.ts";

// The thread of a peer: opens the store, loads the state machine, and then runs the shell in a loop.

/**
 * The peer's loop lets the event loop turn once in this time. Only what a state machine prints waits for that, and a turn costs more
 * than a heartbeat. So an idle peer, whose state machine was not called meanwhile, does it less often.
 */
const EVENT_LOOP_EVERY_MS = 250;
const IDLE_EVENT_LOOP_EVERY_MS = 1_000;

/** How long after its start a peer rehearses how to lead, and the time between two peers that do. */
const REHEARSE_AFTER_MS = 250;
const REHEARSE_APART_MS = 50;

/** The number of the only client, the app's thread. */
const APP = 1;

async function main(data: PeerData, supervisor: MessagePort): Promise<void> {
  const report = (message: PeerEvent) => supervisor.postMessage(message);
  const orders = listen(supervisor);
  const { id, peers, path, identity, configuration, born, settings, shared } = data;
  const { durability, snapshotEvery, maxPendingBytes, cacheBytes, seed, trace } = settings;
  const gate = heldGate(new Int32Array(shared.gates), data.gate);
  const fence = new Fence(shared.fence);
  const pass = () => fence.pass();
  pass();
  // The supervisor flushes the files when all peers have stopped.
  const flushesAtClose = false;
  const opening = LmdbStore.open({ path, identity, configuration, born, durability, flushesAtClose, gate });
  const store = fencedStore(await opening.finally(() => gate.release()), pass);
  const position = peers.indexOf(id);
  const calls = new MachineCalls(shared.calls, position);
  watchProgress(() => calls.progress());
  calls.enter("load", 0);
  const closed = async (error: unknown) => {
    await store.close();
    throw error;
  };
  const machine = await loadMachine(settings.machine, data.leftOut, identity.cluster, data.former).catch(
    (error: unknown) => {
      if (data.leftOut.length > 0 && mayNeedPreloads(error)) report({ kind: "needs-preloads" });
      return closed(error);
    },
  );
  calls.leave();
  const record = await beginRecord(data, store.state.incarnation).catch(closed);
  report({ kind: "opened", incarnation: store.state.incarnation });
  await orders.speak;

  const statusTable = new StatusTable(shared.statusTable, peers);
  const pauses = new Int32Array(shared.pauses);
  const wakeups = new Int32Array(shared.wakeups);
  const watchers = new Int32Array(shared.watchers);
  const links = new DirectLinks({
    memory: shared.links,
    peers,
    id,
    incarnation: store.state.incarnation,
    wakeups,
    doze: dozeTimesOf(settings),
    now: monotonicNow,
    otherwise: new SupervisedLinks(data.rpc),
  });
  const channel = new PeerEnd(data.channel, data.channelMemory);
  const driver = new Driver({
    raft: {
      ...DEFAULT_LIMITS,
      ...timingOf(settings),
      id,
      incarnation: store.state.incarnation,
      coldStart: data.coldStart,
      cacheBytes,
      random: seededRandom(hashSeed(seed, id, store.state.incarnation)),
    },
    store,
    machine,
    clock: { now: monotonicNow, wall: wallNow },
    links,
    // The threads of a process share a clock. While no majority can be reached, a query has to wait, as the injected faults want it.
    trustsLease: () => links.reachesMajority((other) => !isFrozen(pauses, other)),
    release: freeBuffer,
    reply: (_client, replies) => {
      pass();
      channel.send(replies);
    },
    calls,
    snapshotEvery,
    maxPendingBytes,
    onSnapshot: ({ index, bytes }, installed) => report({ kind: "snapshot", index, bytes, installed }),
    onSnapshotFailed: (error) => report({ kind: "snapshot-failed", error: errorData(error, "ERR_MACHINE_THREW") }),
    publish,
    trace,
    createRaft:
      record &&
      ((raft, stored, reader, clock, tell) => new RecordedRaft(raft, stored, reader, clock, { sink: record, tell })),
  });

  const mailbox = new Mailbox([
    { next: messagesOf(supervisor), receive: (order) => orders.take(order as PeerControl) },
    // The news of a leader's death come before the question for a vote by a peer that has heard them already.
    {
      next: messagesOf(data.rpc),
      receive: (message) => driver.deliver(message as Delivery),
      weigh: (message) => bytesOf(message as Delivery),
    },
    {
      next: () => links.receive(),
      receive: (message) => driver.deliver(message as Delivery),
      weigh: (message) => bytesOf(message as Delivery),
    },
    {
      next: () => channel.receive(),
      receive: (message) => driver.request(APP, message as ChannelRequest),
      weigh: (message) => bytesOf(message as ChannelRequest),
    },
  ]);
  let isStopped = false;
  let rehearseAt = monotonicNow() + REHEARSE_AFTER_MS + position * REHEARSE_APART_MS;

  const watch = () => driver.watch(Atomics.load(watchers, 0) > 0);

  /** Runs the peer until it is stopped. */
  function live(): void {
    orTell(loop);
    if (!isStopped) setImmediate(live);
  }

  /** Runs the peer until it is stopped, or the event loop is to turn. */
  function loop(): void {
    const began = monotonicNow();
    const called = calls.count;
    for (;;) {
      const heard = wakeupCount(wakeups, position);
      // After the count was read, so that the wake-up for a later pause request is not lost.
      freezeIfAsked(pauses, position);
      watch();
      // Messages come before timers. After a pause, a heartbeat may be waiting that shows that the leader is alive.
      const isEmpty = mailbox.drain();
      if (isStopped) return;
      driver.turn();
      const now = monotonicNow();
      const wakeAt = Math.min(driver.wakeAt, links.wakeDozing(now));
      if (now >= began + (calls.count === called ? IDLE_EVENT_LOOP_EVERY_MS : EVENT_LOOP_EVERY_MS)) return;
      if (links.setAwaited(driver.isAwaited) || !isEmpty || driver.isBusy) continue;
      if (now >= rehearseAt) {
        rehearseAt = Number.POSITIVE_INFINITY;
        if (driver.raft.role === "follower") rehearse();
      } else sleep(wakeups, position, heard, wakeAt - now);
    }
  }

  function orTell<T>(step: () => T): T {
    try {
      return step();
    } catch (error) {
      // The uncaught error ends the thread. The supervisor would only see its message.
      report({ kind: "failed", error: errorData(error, "ERR_STOPPED") });
      throw error;
    }
  }

  function publish(): void {
    const { role, currentTerm, votedFor, leader, commitIndex, log } = driver.raft;
    const { firstIndex, lastIndex, bytes: logBytes } = log;
    const { lastApplied } = driver;
    const { incarnation } = store.state;
    statusTable.publish(id, {
      role,
      currentTerm,
      votedFor,
      leader,
      commitIndex,
      lastApplied,
      firstIndex,
      lastIndex,
      snapshotIndex: driver.raft.snapshot?.index ?? 0,
      logBytes,
      incarnation,
    });
  }

  orders.onSnapshot = () => {
    if (!driver.wantSnapshot()) report({ kind: "snapshot-kept", index: driver.raft.snapshot?.index ?? 0 });
  };
  orders.onStop = () => {
    isStopped = true;
    record?.close();
    try {
      driver.saveState();
    } catch {
      // The next start makes these changes again, from the log.
    }
    store.close().then(
      () => report({ kind: "stopped" }),
      () => report({ kind: "stopped" }),
    );
  };
  driver.addClient(APP);
  watch();
  // The first call takes 2 ms, since it is compiled. Otherwise the first client after an election would wait for that.
  encodeReply([{ result: true, threw: undefined }]);
  orTell(() => driver.turn());
  report({ kind: "up" });
  live();
}

function bytesOf(message: Delivery | ChannelRequest): number {
  if ("bytes" in message) return message.bytes.byteLength;
  return "packed" in message ? message.packed.byteLength : 0;
}

async function beginRecord(
  { settings: { record }, id }: PeerData,
  incarnation: number,
): Promise<RecordFile | undefined> {
  return record === undefined ? undefined : new RecordFile(recordPath(record, id, incarnation));
}

/** Receives the supervisor's orders. Until the peer's loop runs they come through the event loop. */
function listen(supervisor: MessagePort) {
  let speak = () => {};
  const orders = {
    speak: new Promise<void>((resolve) => {
      speak = resolve;
    }),
    onSnapshot: () => {},
    onStop: () => {},
    take(order: PeerControl): void {
      switch (order.kind) {
        case "speak":
          speak();
          break;
        case "snapshot":
          orders.onSnapshot();
          break;
        case "stop":
          orders.onStop();
          break;
        default:
          order satisfies never;
      }
    },
  };
  supervisor.on("message", orders.take);
  return orders;
}

if (parentPort !== null) {
  endWhenFailed();
  const supervisor = parentPort;
  main(workerData as PeerData, supervisor).catch((error: unknown) => {
    supervisor.postMessage({ kind: "failed", error: errorData(error, "ERR_STORAGE_FAILED") } satisfies PeerEvent);
    // Ends the thread.
    throw error;
  });
}
