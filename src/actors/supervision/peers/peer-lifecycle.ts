import { MessageChannel, type MessagePort } from "node:worker_threads";
import { errorData, fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { monotonicNow } from "../../../base/time/monotonic.ts";
import { createChannelMemory } from "../../../cluster/client/channel-ends.ts";
import type { VersionAdmission } from "../../../cluster/deploy/version-admission.ts";
import type { Claim } from "../../../cluster/directory/cluster-directories.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { MachineCalls } from "../../../cluster/threads/machine-calls.ts";
import type { Preloads } from "../../../cluster/threads/preloads.ts";
import { Restarter, type RestartSettings } from "../../../cluster/threads/restarter.ts";
import { isRunaway, type ThreadExit, type ThreadReport } from "../../../cluster/threads/supervised-thread.ts";
import type { PeerId } from "../../../raft/message.ts";
import { delay, performance } from "../../../timers.ts";
import type { DigestRequest } from "../../shared/digests.ts";
import { nextGate, retireGate } from "../../shared/gates.ts";
import { askToFreeze, isFrozen, thaw } from "../../shared/pause.ts";
import type { AdminAnswer, AdminRequest, PackedPage, PeerControl, PeerData, PeerEvent } from "../../shared/protocol.ts";
import type { PeerState, StatusTable } from "../../shared/status-table.ts";
import type { Network } from "../../transport/network.ts";
import { wake } from "../../transport/wakeup.ts";
import { arrived, type Delivery, type Packet } from "../../transport/wire.ts";
import type { FirstElection } from "../start/first-election.ts";
import type { DirectoryClaims } from "./directory-claims.ts";
import { HiddenShortage } from "./hidden-shortage.ts";
import type { KnownWatermarks } from "./known-watermarks.ts";
import {
  INITIAL,
  isFatal,
  type LifecycleInput,
  type LifecycleState,
  notStarted,
  type PeerCall,
  transition,
  type WantedState,
  wantedAfter,
} from "./lifecycle-state.ts";
import { PeerThread, type PeerThreadOptions, wedged } from "./peer-thread.ts";

/** How long a peer may take to close its store before its thread is killed. */
const STOP_TIMEOUT_MS = 5_000;
const FREEZE_TIMEOUT_MS = 10_000;

type NoticeKind = "configuration" | "digest" | "disk" | "election-timeout" | "migrated" | "results" | "warning";
/** A message of a peer's thread that is meant for the supervisor's procedures. */
export type PeerNotice = Extract<PeerEvent, { kind: NoticeKind }>;

export interface PeerLifecycleOptions {
  readonly id: PeerId;
  /** See `Slot.position`. */
  readonly position: number;
  /** Whether the peer starts with the supervisor. One that is added later joins a cluster whose leader holds a lease. */
  readonly startsCold: boolean;
  readonly restart: RestartSettings | false;
  /**
   * Resolves once the store is safe to open. Called before the first thread starts, and again if it failed. Undefined
   * if there is nothing to verify.
   */
  readonly verify: ((signal: AbortSignal, path: string) => Promise<void>) | undefined;
  /** A claim overrides the folder in `data`. */
  readonly claims: DirectoryClaims;
  readonly watermarks: Pick<KnownWatermarks, "load" | "of" | "raise">;
  readonly firstElection: Pick<FirstElection, "opened" | "minLogToCampaign">;
  /** Resolves once every store has opened or failed, and the start goes on with this release. A rejection refuses it. */
  readonly mayJoin: Promise<void>;
  readonly versions: Pick<VersionAdmission, "opened" | "admit" | "oneStateOf" | "evidenceFor">;
  /** The `workerData` for a new thread, without the fields that differ from thread to thread. */
  readonly data: () => Omit<
    PeerThreadOptions["data"],
    "gate" | "hasPreloads" | "coldStart" | "awaitsMigration" | "watermark"
  >;
  readonly preloads: Preloads;
  readonly gates: Int32Array;
  readonly pauses: Int32Array;
  readonly wakeups: Int32Array;
  readonly statusTable: StatusTable;
  readonly calls: MachineCalls;
  /** See `SupervisorOptions.stuckMs`. */
  readonly stuckMs: number;
  readonly network: Network;
  /** Called with the app's end of a new thread's client channel. */
  readonly channel: (port: MessagePort, memory: SharedArrayBuffer) => void;
  readonly onNotice: (notice: PeerNotice) => void;
  readonly emit: (event: EventData) => void;
}

/**
 * Starts, terminates and restarts the thread of one peer. It performs the side effects of the state machine in
 * lifecycle-state.ts; `#onExit` is where a crash is handled.
 */
export class PeerLifecycle {
  readonly #options: PeerLifecycleOptions;
  #state: LifecycleState = INITIAL;
  /** Set exactly while the state is `running`, `crashing` or `stopping`. */
  #thread: PeerThread | undefined;
  /** Whether any thread of this peer has been allowed to send to the other peers. */
  #hasJoined = false;
  #hasBeenUp = false;
  readonly #restarter: Restarter;
  /** A verified store is not verified again at later starts, since LMDB tolerates the death of a thread. */
  #isVerified = false;
  /** Aborts the latest verification. Only a launch verifies, so one runs at a time. */
  #verification: AbortController | undefined;
  readonly #shortage = new HiddenShortage();
  #wanted: WantedState = "down";
  #epoch = 0;
  /** The pending `start` of this epoch, which further starts share. */
  #starting: Promise<void> | undefined;
  /** Set while a launch claims the directory and verifies the store. One of an earlier epoch starts no thread. */
  #launching: { readonly epoch: number; readonly done: Promise<void> } | undefined;
  #isRetired = false;
  #hasSlot = true;
  /** The claim of the last start. */
  #claim: Claim | undefined;

  constructor(options: PeerLifecycleOptions) {
    this.#options = options;
    options.claims.onEnd((error) => void this.#evict(error));
    const { id, restart, emit, statusTable } = options;
    this.#restarter = new Restarter({
      id,
      restart,
      emit,
      isElecting: () => statusTable.isElecting(id),
      giveUp: (error) => this.#giveUp(error),
      // `#launch` has already reported the error as an event.
      launch: () => void this.#launch().catch(() => {}),
    });
  }

  /** The folder of the peer's store. */
  get path(): string {
    return this.#claim?.path ?? this.#options.data().path;
  }

  /** The number of stops and requested crashes so far. Each cancels the starts and pauses that are pending. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Whether the peer takes part in the cluster, and is neither paused nor being stopped. */
  get isUp(): boolean {
    return this.#state.kind === "running" && this.#status === "up";
  }

  /** Sends a step of a comparison to the peer. It is lost if the peer has no thread. */
  ask(request: DigestRequest): void {
    this.#thread?.send({ kind: "digest", request });
  }

  /** Marks a stopped peer as failed. */
  fail(error: RaftError): void {
    if (this.#thread === undefined) this.#giveUpUnlessAbsent(error);
  }

  /** Whether the peer is not up yet, but is being started or restarted. */
  get isStarting(): boolean {
    return this.#wanted !== "down" && !this.#restarter.needsOperator && this.#status === "down";
  }

  /** Whether its thread is loading the state machine. */
  get isLoading(): boolean {
    return this.#options.calls.current.call === "load";
  }

  /** Whether a thread of the peer may still use its shared memory. */
  get hasThread(): boolean {
    return this.#thread !== undefined;
  }

  /** Sends a new roster to the peer's thread. A later thread starts with it. */
  setRoster(message: PeerControl & { kind: "roster" }): void {
    this.#thread?.send(message);
  }

  /** Sends the peer's thread the log end that it must reach to campaign. */
  sendMinLogToCampaign(): void {
    const { id, firstElection } = this.#options;
    this.#thread?.send({ kind: "min-log-to-campaign", minLog: firstElection.minLogToCampaign(id) });
  }

  /** Opens the channel of the relay to a thread that has come up. @returns the relay's end; undefined without one. */
  openRelayChannel(): { readonly port: MessagePort; readonly memory: SharedArrayBuffer } | undefined {
    if (this.#thread === undefined || this.#state.kind !== "running" || this.#state.phase !== "up") return undefined;
    const { port1, port2 } = new MessageChannel();
    const memory = createChannelMemory();
    this.#thread.send({ kind: "relay", port: port2, memory }, [port2]);
    return { port: port1, memory };
  }

  /** The current maximum election timeout of its thread. Undefined if that has always been the configured one. */
  get electionTimeoutMs(): number | undefined {
    return this.#thread?.electionTimeoutMs;
  }

  /** Passes a request to a peer that is up. Resolves with `not-leader` if it has not answered within `timeoutMs`. */
  async administer(request: AdminRequest, term: number, timeoutMs: number): Promise<AdminAnswer> {
    if (this.#thread === undefined) return "not-leader";
    return this.#thread.request({ kind: "admin", request, term }, "not-leader", timeoutMs);
  }

  /** Reads committed entries. Resolves with undefined if the peer is not up, lacks the first, or does not answer in time. */
  async readLog(from: number, maxBytes: number, timeoutMs: number): Promise<PackedPage | undefined> {
    return this.isUp ? this.#thread?.request({ kind: "read-log", from, maxBytes }, undefined, timeoutMs) : undefined;
  }

  /** Delivers messages from the network. They are lost if the peer has no thread. */
  deliver(delivery: Delivery, transfer: readonly ArrayBuffer[]): void {
    if (this.#thread === undefined) return;
    const isQuiet = delivery.kind === "packet" && delivery.isQuiet;
    this.#thread.rpc.postMessage(isQuiet ? arrived(delivery, monotonicNow()) : delivery, transfer as ArrayBuffer[]);
    if (!isQuiet) this.#wake();
  }

  /**
   * Resolves once the peer takes part in the cluster, immediately if it already does.
   * @throws RaftError if its thread exits first.
   */
  async start(): Promise<void> {
    if (this.#isRetired) throw new RaftError("ERR_UNKNOWN_PEER", `${this.#options.id} has been removed`);
    const epoch = this.#epoch;
    this.#want("start");
    this.#starting ??= this.#start(epoch).finally(() => {
      if (this.#epoch === epoch) this.#starting = undefined;
    });
    await this.#starting;
  }

  async #start(epoch: number): Promise<void> {
    if (this.#launching !== undefined && this.#launching.epoch !== epoch) await this.#launching.done.catch(() => {});
    while (this.#thread !== undefined && this.#state.kind !== "running") {
      if (this.#isWedged()) throw wedged(this.#options.id);
      await Promise.race([this.#thread.exited, this.#thread.wedged.promise]);
    }
    if (this.#epoch !== epoch) throw this.#down("was stopped before it started");
    if (this.#thread === undefined) {
      this.#restarter.renew();
      await this.#launch();
    }
    await this.#thread?.up.promise;
  }

  /**
   * Kills the thread at any point outside native code, or cancels a `start` that has no thread yet. The restart policy
   * decides what happens next.
   */
  async crash(): Promise<void> {
    const isRunning = this.#state.kind === "running";
    if (!isRunning && this.#starting === undefined) return this.#thread?.terminate();
    const cancelled = this.#interrupt("crash");
    const epoch = this.#epoch;
    await Promise.all([cancelled, this.#thread?.terminate()]);
    if (isRunning || this.#epoch !== epoch || this.#starting !== undefined) return;
    // No thread's exit reports this crash, and no later call has decided otherwise.
    this.#setStatus("down");
    this.#emitCrash({ incarnation: 0 }, { error: undefined, requested: true });
    this.#restarter.onExit(undefined, undefined);
  }

  /** Shuts the thread down and keeps the peer down. If `orderly`, the peer closes its store first. */
  async stop(orderly = true): Promise<void> {
    if (!this.#hasSlot) return;
    const cancelled = this.#interrupt("stop");
    const thread = this.#thread;
    if (thread === undefined) {
      await cancelled;
      if (this.#status !== "given-up") this.#setStatus("down");
      return;
    }
    const isUp = this.#state.kind === "stopping" && this.#state.phase === "up";
    if (orderly && isUp && !isFrozen(this.#options.pauses, this.#options.position)) {
      await thread.requestStop(STOP_TIMEOUT_MS);
    }
    await thread.terminate();
  }

  /** Begins a new epoch. Resolves once the launch that this cancels, if any, has ended. */
  async #interrupt(kind: "stop" | "crash"): Promise<void> {
    this.#want(kind);
    this.#step({ kind });
    this.#epoch++;
    this.#starting = undefined;
    this.#restarter.cancel();
    // A pending pause would freeze the thread before it closes its store.
    if (this.#status === "up") thaw(this.#options.pauses, this.#options.position);
    this.#verification?.abort();
    await Promise.allSettled([this.#launching?.done]);
  }

  /** Stops the peer permanently. From then on it does not touch the status table, even if its thread is wedged. */
  async retire(): Promise<void> {
    this.#isRetired = true;
    // If this fails, a `wedged` event has been emitted.
    if (!this.#isWedged()) await this.stop().catch(() => {});
    this.#step({ kind: "stop" });
    this.#hasSlot = false;
  }

  /** Freezes the peer's loop, so that messages to it queue up. Resolves once it is frozen, or was resumed. */
  async pause(): Promise<void> {
    const epoch = this.#epoch;
    if (this.#state.kind !== "running" && this.#starting === undefined) throw this.#down("is not up");
    this.#want("pause");
    try {
      await this.#freeze(await this.whenUp(), epoch);
    } catch (error) {
      if (this.#epoch === epoch) this.resume();
      throw error;
    }
  }

  async #freeze(thread: PeerThread, epoch: number): Promise<void> {
    const { id, pauses, position, emit } = this.#options;
    const deadline = performance.now() + FREEZE_TIMEOUT_MS;
    for (;;) {
      if (this.#epoch !== epoch || this.#thread !== thread) throw this.#down("exited before it was paused");
      if (this.#wanted !== "paused" || this.#status === "paused") return;
      if (isFrozen(pauses, position)) break;
      if (performance.now() > deadline) {
        throw new RaftError("ERR_WEDGED", `${id} did not finish its loop iteration within ${FREEZE_TIMEOUT_MS} ms`);
      }
      askToFreeze(pauses, position);
      this.#wake();
      await delay(1);
    }
    this.#setStatus("paused");
    emit({ type: "paused", peer: id });
  }

  /** See `Peer.snapshot`. */
  async snapshot(): Promise<number> {
    const thread = await this.whenUp();
    const message = `${this.#options.id} exited before its snapshot was complete`;
    const answer = await thread.request(
      { kind: "snapshot" },
      { code: "ERR_PEER_DOWN", message, outcome: "not-applied" },
    );
    if (typeof answer === "number") return answer;
    throw fromErrorData(answer);
  }

  /** Lets a frozen peer continue, or withdraws a pending pause. Does nothing for any other peer. */
  resume(): void {
    const { id, pauses, position, emit } = this.#options;
    this.#want("resume");
    if (this.#state.kind !== "running") return;
    thaw(pauses, position);
    if (this.#status !== "paused") return;
    this.#setStatus("up");
    emit({ type: "resumed", peer: id });
  }

  /** Starts the thread, after verifying the store if this is the first start since its directory was locked. */
  async #launch(): Promise<void> {
    this.#want("start");
    this.#launching ??= {
      epoch: this.#epoch,
      done: this.#verifyAndSpawn(this.#epoch).finally(() => {
        this.#launching = undefined;
      }),
    };
    await this.#launching.done;
  }

  async #verifyAndSpawn(epoch: number): Promise<void> {
    const failure = await this.#claimAndVerify(epoch).then(() => undefined, asRaftError);
    if (this.#epoch !== epoch) throw this.#down("was stopped before it started");
    if (failure !== undefined) {
      this.#failedToStart(failure);
      throw failure;
    }
    this.#spawn();
  }

  async #claimAndVerify(epoch: number): Promise<void> {
    const { claims, verify } = this.#options;
    const hold = this.#claim?.hold;
    this.#claim = await claims.claim();
    // Anything may have happened to the store while its directory was absent.
    if (this.#claim.hold !== hold) {
      this.#isVerified = false;
      await this.#options.watermarks.load();
    }
    if (verify === undefined || this.#isVerified || this.#epoch !== epoch) return;
    this.#verification = new AbortController();
    try {
      await verify(this.#verification.signal, this.path);
      this.#isVerified = true;
    } finally {
      // The directory may disappear while the store is read. Its error then replaces that of the verification.
      this.#claim = await claims.claim();
    }
  }

  /** Terminates the thread of a peer whose directory has become absent. On a hung disk that succeeds once it answers. */
  async #evict(error: RaftError): Promise<void> {
    const thread = this.#thread;
    if (thread === undefined) return;
    thread.error = error;
    // Its fence is closed, so it takes no part any more, however long its thread remains.
    if (!this.#isWedged()) this.#setStatus("down");
    this.#restarter.reportAbsence(error);
    // If this fails, the peer is reported as wedged.
    await thread.terminate().catch(() => {});
    while (this.#thread === thread) await thread.tryTerminate();
  }

  /** Marks a peer as failed, unless its store only seemed lost or damaged because its directory has become absent. */
  #giveUpUnlessAbsent(error: RaftError): void {
    const { claims } = this.#options;
    const epoch = this.#epoch;
    const isCurrent = () => this.#epoch === epoch && this.#thread === undefined && this.#launching === undefined;
    const hold = this.#claim?.hold;
    claims.claim().then(
      (claim) => isCurrent() && (claim.hold === hold ? this.#giveUp(error) : this.#launch().catch(() => {})),
      (absence) => isCurrent() && this.#restarter.onFailedStart(asRaftError(absence)),
    );
  }

  #spawn(): void {
    const { id, gates, network, data, preloads, channel, pauses, position, calls, stuckMs, claims } = this.#options;
    const gate = nextGate(gates);
    if (gate === undefined) {
      const error = new RaftError("ERR_STOPPED", `${id} cannot be started: the supervisor is closing`);
      this.#giveUp(error);
      throw error;
    }
    thaw(pauses, position);
    const claimed = withClaim(data(), this.#claim);
    const options: PeerThreadOptions = {
      // The directory lock rules out surviving threads of an earlier supervisor, so every start is a cold start until a
      // thread of this peer has been allowed to send.
      data: {
        ...claimed,
        watermark: this.#options.watermarks.of(claimed.identity.store),
        gate,
        hasPreloads: preloads.areRun,
        coldStart: this.#options.startsCold && !this.#hasJoined,
        awaitsMigration: this.#options.startsCold && !this.#hasBeenUp,
      },
      preloads,
      calls,
      stuckMs,
      gates,
      channel,
      wake: () => this.#wake(),
      onMessage: (event) => this.#onEvent(thread, event),
      onSlowDisk: claims.probe,
      onWedged: (error) => this.#onWedged(error),
      onExit: (exit) => this.#onExit(thread, exit),
    };
    let thread: PeerThread;
    try {
      thread = new PeerThread(options);
    } catch (error) {
      retireGate(gates, gate);
      this.#failedToStart(asRaftError(error));
      throw error;
    }
    thread.rpc.on("message", (packets: readonly Packet[]) => {
      for (const packet of packets) network.send(packet);
    });
    this.#thread = thread;
    this.#step({ kind: "spawn" });
  }

  /** Replaces an exited thread with one that runs the app's preloads. Pending starts now wait for the new thread. */
  #spawnWithPreloads(thread: PeerThread): void {
    this.#options.preloads.need(thread.error);
    try {
      this.#spawn();
    } catch (error) {
      thread.up.reject(error);
    }
    this.#thread?.up.promise.then(thread.up.resolve, thread.up.reject);
  }

  /** Handles the error of a thread that could not be started. */
  #failedToStart(error: RaftError): void {
    if (isFatal(error, "opening")) this.#giveUp(error);
    else this.#restarter.onFailedStart(error);
  }

  #onEvent(thread: PeerThread, event: Exclude<PeerEvent, ThreadReport | { kind: "answer" }>): void {
    if (!this.#hasSlot) return;
    const { id, emit } = this.#options;
    switch (event.kind) {
      case "opened":
        this.#step({ kind: "progress", phase: "opened" });
        thread.incarnation = event.incarnation;
        this.#options.versions.opened(id, event.versions, event.end !== undefined, event.evidence);
        this.#options.firstElection.opened(id, event.end);
        this.#join(thread, event.voters);
        break;
      case "up":
        this.#step({ kind: "progress", phase: "up" });
        this.#hasBeenUp = true;
        this.#restarter.onUp();
        if (this.#state.kind !== "running") break;
        this.#setStatus("up");
        emit({ type: "up", peer: id, incarnation: thread.incarnation });
        thread.up.resolve();
        break;
      case "needs-preloads":
        this.#step({ kind: "progress", phase: "needs-preloads" });
        break;
      case "snapshot": {
        const { index, bytes, installed } = event;
        emit({ type: "snapshot", peer: id, index, bytes, installed });
        break;
      }
      case "snapshot-failed":
        emit({ type: "snapshot-failed", peer: id, error: event.error });
        break;
      default:
        if (event.kind === "election-timeout") thread.electionTimeoutMs = event.maxMs;
        this.#options.onNotice(event);
    }
  }

  /** Records that the store exists, and lets the thread send once the first election may begin. */
  #join(thread: PeerThread, voters: readonly PeerId[]): void {
    const { id, network, claims, preloads, mayJoin, versions, watermarks, data } = this.#options;
    const enableNetwork = (previous: number | undefined) => {
      if (this.#thread !== thread || !this.#hasSlot) return;
      network.up(id, thread.incarnation);
      this.#hasJoined = true;
      preloads.haveWorked();
      this.sendMinLogToCampaign();
      const evidence = versions.evidenceFor(id);
      thread.send({ kind: "enable-network", previous, oneState: versions.oneStateOf(id), evidence });
    };
    const fail = (error: unknown) => {
      thread.error =
        error instanceof RaftError ? error : new RaftError("ERR_STORAGE_FAILED", String(error), { cause: error });
      thread.terminate().catch(() => {});
    };
    const recorded = claims.markInitialized(voters).then(() => {
      // The log may still be truncated.
      if (this.#thread === thread) watermarks.raise(thread.store, { ...thread.cell.watermark, lastIndex: 0 });
    });
    Promise.all([recorded, mayJoin])
      .then(() => versions.admit(id, voters.length, data().settings.checks))
      .then(enableNetwork, fail);
  }

  #onWedged(cause: RaftError | undefined): void {
    const isNews = !this.#isWedged();
    this.#setStatus("wedged");
    const details = cause && { error: errorData(cause, "ERR_WEDGED") };
    if (isNews) this.#options.emit({ type: "wedged", peer: this.#options.id, ...details });
  }

  #onExit(thread: PeerThread, { code, call }: ThreadExit): void {
    const { id, preloads, emit } = this.#options;
    const blame = (error: RaftError) => preloads.blame(error);
    const isLoading = thread.incarnation === 0;
    thread.error = this.#shortage.explain(thread.error, isLoading);
    const state = transition(this.#state, { kind: "exit", peer: id, code, error: thread.error, blame });
    this.#state = state;
    this.#release(thread);
    switch (state.kind) {
      case "reloading":
        this.#spawnWithPreloads(thread);
        return;
      case "stopped":
        if (isRunaway(state.error)) this.#emitCrash(thread, { error: state.error, requested: false });
        emit({ type: "down", peer: id });
        break;
      case "crashed":
        if (!state.requested) this.#want("crash");
        if (!this.#restarter.isStillWaiting(state.error)) this.#emitCrash(thread, state);
        // A requested crash says nothing about the state machine call that it interrupted.
        this.#restarter.onExit(state.error, state.requested ? undefined : call);
        break;
      case "failed":
        if (!state.requested) this.#want("crash");
        this.#emitCrash(thread, state);
        this.#giveUpUnlessAbsent(state.error);
        break;
      default:
        state satisfies never;
    }
    // Rejects pending starts. This has no effect if the peer was already up.
    thread.up.reject(state.error ?? this.#down("was terminated while it was starting"));
  }

  /** Resets the shared memory of an exited thread, and notifies the other peers that it is down. */
  #release(thread: PeerThread): void {
    const { id, gates, pauses, position, network } = this.#options;
    this.#thread = undefined;
    const { watermark } = thread.cell;
    if (watermark.incarnation > 0) this.#options.watermarks.raise(thread.store, watermark);
    retireGate(gates, thread.gate);
    thaw(pauses, position);
    network.down(id, thread.incarnation);
    this.#setStatus("down");
  }

  #emitCrash(
    { incarnation }: Pick<PeerThread, "incarnation">,
    { error, requested }: { error: RaftError | undefined; requested: boolean },
  ): void {
    const { id, emit } = this.#options;
    emit({ type: "crash", peer: id, incarnation, requested, error: error && errorData(error, "ERR_STOPPED") });
  }

  #want(call: PeerCall): void {
    this.#wanted = wantedAfter(this.#wanted, call, this.#options.restart !== false);
  }

  #down(what: string): RaftError {
    return new RaftError("ERR_PEER_DOWN", `${this.#options.id} ${what}`);
  }

  #step(input: LifecycleInput): void {
    this.#state = transition(this.#state, input);
  }

  #giveUp(error: RaftError): void {
    this.#setStatus("given-up");
    this.#options.emit({ type: "given-up", peer: this.#options.id, error: errorData(error, "ERR_GIVEN_UP") });
  }

  #wake(): void {
    const { wakeups, position } = this.#options;
    wake(wakeups, position);
  }

  #isWedged(): boolean {
    return this.#status === "wedged";
  }

  /**
   * Resolves with the peer's thread once it is up. A starting peer may answer clients before its `up` message reaches
   * this thread.
   * @throws RaftError `ERR_PEER_DOWN`, whose `cause` is the error of a failed start.
   */
  async whenUp(): Promise<PeerThread> {
    const up = this.#starting ?? (this.#state.kind === "running" ? this.#thread?.up.promise : undefined);
    await up?.catch((cause: RaftError) => Promise.reject(notStarted(this.#options.id, cause)));
    if (up === undefined || this.#thread === undefined) throw this.#down("is not up");
    return this.#thread;
  }

  /** Undefined once the peer is retired. */
  get #status(): PeerState | undefined {
    return this.#hasSlot ? this.#options.statusTable.status(this.#options.id).state : undefined;
  }

  #setStatus(state: PeerState): void {
    if (this.#hasSlot) this.#options.statusTable.setState(this.#options.id, state);
  }
}

function withClaim<Data extends Pick<PeerData, "identity">>(data: Data, claim: Claim | undefined): Data {
  if (claim === undefined) return data;
  const { path, born, store, fence } = claim;
  return { ...data, path, born, identity: { ...data.identity, store }, ...(fence && { ownFence: fence }) };
}

function asRaftError(error: unknown): RaftError {
  return error instanceof RaftError ? error : new RaftError("ERR_STOPPED", String(error), { cause: error });
}
