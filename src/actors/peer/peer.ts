import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { deferred } from "../../base/deferred.ts";
import { errorData } from "../../base/error-data.ts";
import { RaftError } from "../../base/errors.ts";
import { monotonicNow } from "../../base/monotonic.ts";
import { hashSeed, seededRandom } from "../../base/random.ts";
import { PeerEnd } from "../../client/channel-ends.ts";
import type { ChannelRequest } from "../../client/protocol.ts";
import { watchProgress } from "../../machine/command-clock.ts";
import { loadedKinds } from "../../machine/kinds.ts";
import { mayLoadOnRetry } from "../../machine/load.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { LogEnd } from "../../raft/log-end.ts";
import { DEFAULT_LIMITS } from "../../raft/options.ts";
import { loadMachine } from "../../replica/load-machine.ts";
import { heldGate } from "../../storage/gate.ts";
import { LmdbStore } from "../../storage/lmdb.ts";
import { Fence } from "../../storage/lock/fence.ts";
import type { StoredState } from "../../storage/store.ts";
import { endWhenFailed } from "../../threads/end-when-failed.ts";
import { MachineCalls } from "../../threads/machine-calls.ts";
import { setImmediate, wallNow } from "../../timers.ts";
import type { RaftFactory } from "../recording/traced-raft.ts";
import { ArchiveCell } from "../shared/archive-cell.ts";
import type { DigestRequest } from "../shared/digests.ts";
import { freezeIfAsked, isFrozen } from "../shared/pause.ts";
import type { PeerControl, PeerData, PeerEvent } from "../shared/protocol.ts";
import { StatusTable } from "../shared/status-table.ts";
import { WatermarkCell } from "../shared/watermark-cell.ts";
import { deliverySources, Inbox, IncomingRings, messagesOf } from "../transport/inbox.ts";
import { ThreadLinks } from "../transport/outbox.ts";
import { sleep, spin, wakeupCount } from "../transport/wakeup.ts";
import { handleAdminRequest, handleDigestRequest } from "./admin-requests.ts";
import { committedPage } from "./committed-page.ts";
import { Driver } from "./driver.ts";
import { fencedStore } from "./fenced-store.ts";
import { freeBuffer } from "./free-buffer.ts";
import { admitKinds } from "./kind-check.ts";
import { timedStore } from "./timed-store.ts";
import { timingOf } from "./timing.ts";
import { watermarkedStore } from "./watermarked-store.ts";

// A peer's thread: opens the store, loads the state machine, and then runs the driver in a loop.

/**
 * How often the peer's loop yields to the event loop. Only the state machine's console output depends on that, and
 * yielding costs more than a heartbeat, so a peer whose state machine was not called in the meantime yields less often.
 * While it is quiescent too, it does not yield at all: V8 would begin a garbage collection to shrink the heap, which
 * costs as much as minutes of probes, and would leave it half done from one probe to the next.
 */
const EVENT_LOOP_EVERY_MS = 250;
const IDLE_EVENT_LOOP_EVERY_MS = 1_000;

/**
 * After it has answered only queries, a peer spins for this long before it sleeps, since the next ones tend to follow at
 * once. That nearly doubles the rate of reads. It slows commands, whose followers need the cores.
 */
const SPIN_MS = availableParallelism() > 1 ? 0.1 : 0;

/** The ids of the clients: the app's thread, and the relay of attached processes. */
const APP = 1;
const RELAY = 2;

async function main(data: PeerData, supervisor: MessagePort): Promise<void> {
  const report = (message: PeerEvent) => supervisor.postMessage(message);
  const control = listen(supervisor);
  const { id, path, identity, configuration, born, watermark, settings, shared } = data;
  const { durability, snapshotEvery, maxPendingBytes, cacheBytes, seed, trace, archive } = settings;
  const gate = heldGate(new Int32Array(shared.gates), data.gate);
  const fence = new Fence(data.ownFence ?? shared.fence);
  const pass = () => fence.pass();
  // This thread holds its gate, so it could not be terminated while it waited for a fence that never opens again.
  if (data.ownFence === undefined) pass();
  else if (!fence.isOpen) throw new RaftError("ERR_DIRECTORY_ABSENT", `the directory of ${path} does not answer`);
  // The folder was created for this start. The fence closes only a second after an unmount, and the store would be
  // created in the mount point.
  else if (!born && !existsSync(path)) throw new RaftError("ERR_DIRECTORY_ABSENT", `${path} has disappeared`);
  // The supervisor flushes the files when all peers have stopped.
  const flushesAtClose = false;
  const opening = LmdbStore.open({ path, identity, configuration, born, durability, flushesAtClose, gate, watermark });
  const opened = await opening.finally(() => gate.release());
  const fenced = watermarkedStore(fencedStore(opened, pass), new WatermarkCell(data.watermarkCell));
  // Peers that share a directory share a disk, so there is nothing to compare.
  const hasOwnDisk = data.ownFence !== undefined;
  const store = hasOwnDisk ? timedStore(fenced, monotonicNow, (writeMs) => report({ kind: "disk", writeMs })) : fenced;
  const position = data.roster.find((slot) => slot.id === id)?.position ?? 0;
  const calls = new MachineCalls(shared.calls, position);
  watchProgress(() => calls.progress());
  calls.enter("load", 0);
  const closeAndThrow = async (error: unknown) => {
    await store.close();
    throw error;
  };
  const machine = await loadMachine(settings.machine, data.leftOut, identity.cluster, data.former).catch(
    (error: unknown) => {
      if (mayLoadOnRetry(error, data.leftOut)) report({ kind: "needs-preloads" });
      return closeAndThrow(error);
    },
  );
  calls.leave();
  try {
    pass();
    admitKinds(opened, loadedKinds(settings.machine.module), path);
  } catch (error) {
    await closeAndThrow(error);
  }
  const record = await beginRecord(data, store.state.incarnation).catch(closeAndThrow);
  report({ kind: "opened", incarnation: store.state.incarnation, end: endOfVoter(id, store.state) });
  await control.started;

  const { roster, links: memory } = control.lastRoster ?? { roster: data.roster, links: shared.links };
  const statusTable = new StatusTable(shared.statusTable, roster);
  const pauses = new Int32Array(shared.pauses);
  const wakeups = new Int32Array(shared.wakeups);
  const watchers = new Int32Array(shared.watchers);
  const endpoint = { memory, roster, id, incarnation: store.state.incarnation, port: data.rpc };
  const links = new ThreadLinks({ ...endpoint, wakeups, now: monotonicNow });
  const rings = new IncomingRings(endpoint);
  const channels = new Map([[APP, new PeerEnd(data.channel, data.channelMemory)]]);
  const archiveCell = new ArchiveCell(shared.archive);
  let expectsQueries = false;
  let reported: { readonly latest: Configuration; readonly committed: Configuration } | undefined;
  const driver: Driver = new Driver({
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
    // The threads of a process share a clock. Without a reachable majority the lease is not used, so that queries are
    // subject to the injected faults.
    trustsLease: () => links.reachesMajority(driver.raft.configuration.voters, (other) => !isFrozen(pauses, other)),
    floor: () => control.floor,
    writeBackLock: new Int32Array(shared.writeBackLock),
    release: freeBuffer,
    reply: (client, replies) => {
      pass();
      channels.get(client)?.send(replies);
      expectsQueries = replies.every(({ kind }) => kind === "answers");
    },
    calls,
    snapshotEvery,
    hold: archive && (() => ({ index: archiveCell.hold, maxBytes: archive.maxLogBytes })),
    maxPendingBytes,
    onSnapshot: ({ index, bytes }, installed) => report({ kind: "snapshot", index, bytes, installed }),
    onSnapshotFailed: (error) => report({ kind: "snapshot-failed", error: errorData(error, "ERR_MACHINE_THREW") }),
    publish,
    trace,
    createRaft: record?.createRaft,
  });

  const inbox = new Inbox([
    { next: messagesOf(supervisor), receive: (message) => control.handle(message as PeerControl) },
    ...deliverySources(data.rpc, rings, (delivery) => driver.deliver(delivery)),
    ...[APP, RELAY].map((client) => ({
      next: () => channels.get(client)?.receive(),
      receive: (message: unknown) => driver.request(client, message as ChannelRequest),
      weigh: (message: unknown) => bytesOf(message as ChannelRequest),
    })),
  ]);
  let isStopped = false;

  const watch = () => driver.watch(Atomics.load(watchers, 0) > 0);

  /** Runs the peer until it is stopped. */
  function run(): void {
    reportingFailure(loop);
    if (!isStopped) setImmediate(run);
  }

  /** Runs the peer until it is stopped, or it is time to yield to the event loop. */
  function loop(): void {
    const began = monotonicNow();
    const called = calls.count;
    for (;;) {
      const seenWakeups = wakeupCount(wakeups, position);
      // After the count was read, so that the wake-up for a later pause request is not lost.
      freezeIfAsked(pauses, position);
      watch();
      // Messages come before timers. After a pause, a heartbeat may be waiting that shows that the leader is alive.
      const isEmpty = inbox.drain();
      if (isStopped) return;
      driver.iterate();
      const now = monotonicNow();
      const isUncalled = calls.count === called;
      const yieldAt = began + (isUncalled ? IDLE_EVENT_LOOP_EVERY_MS : EVENT_LOOP_EVERY_MS);
      if (now >= yieldAt && !(isUncalled && driver.raft.isQuiescent)) return;
      if (!isEmpty || driver.isBusy) continue;
      if (expectsQueries && driver.raft.commitIndex === driver.raft.log.lastIndex) {
        spin(wakeups, position, seenWakeups, SPIN_MS);
      }
      expectsQueries = false;
      // A quiescent peer sleeps for seconds, and its state machine's console output must not wait that long.
      sleep(wakeups, position, seenWakeups, (isUncalled ? driver.wakeAt : Math.min(driver.wakeAt, yieldAt)) - now);
    }
  }

  function reportingFailure<T>(step: () => T): T {
    try {
      return step();
    } catch (error) {
      // The uncaught error terminates the thread, but the supervisor would see only its message.
      report({ kind: "failed", error: errorData(error, "ERR_STOPPED") });
      throw error;
    }
  }

  function reportConfiguration(): void {
    const { configuration: latest, committedConfiguration: committed, log } = driver.raft;
    if (reported?.latest === latest && reported.committed === committed) return;
    reported = { latest, committed };
    report({ kind: "configuration", latest, committed, lastTerm: log.lastTerm, lastIndex: log.lastIndex });
  }

  function publish(): void {
    reportConfiguration();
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
    if (archive === undefined) return;
    archiveCell.publishCommit(commitIndex, role === "leader" && log.termAt(commitIndex) === currentTerm);
  }

  control.onSnapshot = () => {
    if (!driver.requestSnapshot()) report({ kind: "snapshot-kept", index: driver.raft.snapshot?.index ?? 0 });
  };
  control.onDigest = (request) => {
    if (!isStopped) reportingFailure(() => handleDigestRequest(request, driver, machine, report));
  };
  control.onRoster = ({ roster, links: memory }) => {
    statusTable.setRoster(roster);
    links.setRoster(roster, memory);
    rings.setRoster(roster, memory);
  };
  control.onAdminRequest = ({ request, term }) => {
    const answer = isStopped ? "not-leader" : handleAdminRequest(driver, request, term, monotonicNow());
    reportConfiguration();
    report({ kind: "admin-answer", answer });
  };
  control.onReadLog = ({ from, maxBytes }) => {
    const page = isStopped ? undefined : reportingFailure(() => committedPage(driver.raft, from, maxBytes));
    supervisor.postMessage({ kind: "log-page", page } satisfies PeerEvent, page && [page.bytes.buffer]);
  };
  control.onRelay = ({ port, memory }) => {
    channels.set(RELAY, new PeerEnd(port, memory));
    driver.addClient(RELAY);
  };
  control.onStop = () => {
    isStopped = true;
    record?.close();
    try {
      driver.writeBack();
    } catch {
      // The next start replays these changes from the log.
    }
    store.close().then(
      () => report({ kind: "stopped" }),
      () => report({ kind: "stopped" }),
    );
  };
  driver.addClient(APP);
  watch();
  reportingFailure(() => driver.iterate());
  report({ kind: "up" });
  run();
}

/** The end of a peer's log. Undefined unless that log makes it a voter. */
function endOfVoter(id: string, { configuration, configurations, terms, lastIndex }: StoredState): LogEnd | undefined {
  const { voters } = configurations?.at(-1)?.configuration ?? configuration;
  return voters.includes(id) ? { lastTerm: terms.at(-1)?.term ?? 0, lastIndex } : undefined;
}

function bytesOf(message: ChannelRequest): number {
  return "packed" in message ? message.packed.byteLength : 0;
}

/** Opens the file of the option `record`. Only peers that have the option load its code. */
async function beginRecord(
  { settings: { record }, id }: PeerData,
  incarnation: number,
): Promise<{ readonly createRaft: RaftFactory; close(): void } | undefined> {
  if (record === undefined) return undefined;
  const { RecordFile, recordPath } = await import("../recording/record-file.ts");
  const { RecordedRaft } = await import("../recording/recorded-raft.ts");
  const sink = new RecordFile(recordPath(record, id, incarnation));
  return {
    createRaft: (raft, stored, reader, clock, tell) => new RecordedRaft(raft, stored, reader, clock, { sink, tell }),
    close: () => sink.close(),
  };
}

/** Receives the supervisor's control messages. Until the peer's loop runs, they arrive through the event loop. */
function listen(supervisor: MessagePort) {
  const started = deferred();
  const control = {
    started: started.promise,
    floor: undefined as LogEnd | undefined,
    onSnapshot: () => {},
    onDigest: (_request: DigestRequest) => {},
    lastRoster: undefined as (PeerControl & { kind: "roster" }) | undefined,
    onRoster: (_message: PeerControl & { kind: "roster" }) => {},
    onAdminRequest: (_message: PeerControl & { kind: "admin-request" }) => {},
    onReadLog: (_message: PeerControl & { kind: "read-log" }) => {},
    onRelay: (_message: PeerControl & { kind: "relay" }) => {},
    onStop: () => {},
    handle(message: PeerControl): void {
      switch (message.kind) {
        case "enable-network":
          started.resolve();
          break;
        case "floor":
          control.floor = message.floor;
          break;
        case "snapshot":
          control.onSnapshot();
          break;
        case "digest":
          control.onDigest(message.request);
          break;
        case "roster":
          control.lastRoster = message;
          control.onRoster(message);
          break;
        case "admin-request":
          control.onAdminRequest(message);
          break;
        case "read-log":
          control.onReadLog(message);
          break;
        case "relay":
          control.onRelay(message);
          break;
        case "stop":
          control.onStop();
          break;
        default:
          message satisfies never;
      }
    },
  };
  supervisor.on("message", control.handle);
  return control;
}

if (parentPort !== null) {
  endWhenFailed();
  const supervisor = parentPort;
  main(workerData as PeerData, supervisor).catch((error: unknown) => {
    supervisor.postMessage({ kind: "failed", error: errorData(error, "ERR_STORAGE_FAILED") } satisfies PeerEvent);
    // Terminates the thread.
    throw error;
  });
}
