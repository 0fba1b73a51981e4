import { timingOf } from "../../../actors/peer/timing.ts";
import type { RaftFactory } from "../../../actors/recording/traced-raft.ts";
import { type DiskFault, diskError } from "../../../actors/shared/disk-faults.ts";
import type { Packet } from "../../../actors/transport/wire.ts";
import { errorTagOf } from "../../../base/errors/error-data.ts";
import { InvariantError, RaftError } from "../../../base/errors/errors.ts";
import type { ChannelReply } from "../../../cluster/client/protocol.ts";
import { withCode } from "../../../machine/release/code-hash.ts";
import { storesState } from "../../../machine/state-field/stores-state.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { Role } from "../../../raft/state.ts";
import { MemoryDisk, MemoryStore } from "../../../storage/memory.ts";
import type { Checker } from "./checks/checker.ts";
import { Contact } from "./checks/contact.ts";
import type { DiskImage } from "./checks/disk-image.ts";
import { PreVotes } from "./checks/pre-votes.ts";
import type { LoggedCommand } from "./checks/replay.ts";
import type { Chronicle } from "./chronicle.ts";
import { type CrashPoint, Killed } from "./crash-points.ts";
import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { FlippedTable } from "./faults.ts";
import { warningsAbout } from "./machine-warnings.ts";
import type { LargeState, Plan } from "./plan.ts";
import { type ArmedCrash, Process, type Reports } from "./process.ts";
import type { RareCrashes } from "./rare-crashes.ts";
import type { StoppedStore, Tenure } from "./release.ts";
import { SimClock } from "./sim-clock.ts";
import { SimStore } from "./sim-store.ts";
import { type Taken, watchLog } from "./stall.ts";

/** The minimum duration of a loop iteration. */
const ITERATION_MS = 0.01;
/** How long `diskFault` takes to fail a save. As on threads, what the peer has sent before arrives meanwhile. */
const FAILURE_MS = 1;
const SUSPENDED = Symbol("unwinds a loop iteration that waits for a write");

/** The end of a process, or of an attempt to start one. */
export interface Death {
  readonly process: Process | undefined;
  readonly role: Role;
  /** The crash point at which it died, or `disk` if its disk failed. */
  readonly point: CrashPoint | "disk";
}

/** The keys of the table `meta`. */
const META_KEYS = ["format", "identity", "configuration", "hardState", "incarnation", "log", "snapshot"] as const;

/** A peer's interface to its world. */
export interface PeerOptions {
  readonly plan: Plan;
  readonly position: number;
  readonly ids: readonly string[];
  readonly queue: EventQueue;
  readonly draw: Draw;
  readonly checker: Checker;
  /** The release that a start runs now. */
  readonly tenure: () => Tenure;
  readonly createRaft: RaftFactory | undefined;
  readonly chronicle: Chronicle | undefined;
  readonly reports: Reports | undefined;
  readonly ambush: RareCrashes;
  /** The process of a peer that is up. */
  readonly processOf: (peer: string) => Process | undefined;
  /** Sends a packet, which leaves at the time `at`. */
  readonly send: (packet: Packet, at: number) => void;
  readonly reply: (client: number, replies: readonly ChannelReply[], at: number) => void;
  readonly onDeath: (death: Death) => void;
  readonly onIteration: (process: Process) => void;
}

/** A peer. It keeps its disk and its clock when its process dies and another one starts. */
export class SimPeer {
  readonly id: string;
  readonly position: number;
  readonly clock: SimClock;
  readonly image: DiskImage;
  disk = new MemoryDisk();
  /** The process that owns the disk. */
  process: Process | undefined;
  /** An earlier process that has lost the disk and has not detected it yet. */
  lingering: Process | undefined;
  isPaused = false;
  /** Whether the store is lost or damaged, detected or not. */
  isDamaged = false;
  /** Whether the damage was detected. The peer then never restarts, since it must not vote again. */
  isGivenUp = false;
  /** Whether the disk is full. */
  isFull = false;
  /** Set by `faults.disk`. Unlike `isFull`, it fails in the disk, so the store reports it as it does a real failure. */
  diskFault: DiskFault = {};
  /** When the latest write that `diskFault` has delayed ends, in virtual time. */
  delayedUntil = Number.NEGATIVE_INFINITY;
  /** What remains of the fault under which the suspended save began. */
  #remainingFault: DiskFault | undefined;
  /** How much longer than usual writes take. */
  slowMs = 0;
  /** How long it takes to apply a command. */
  applyMs = 0;
  /** How long it takes to restore a snapshot. */
  restoreMs = 0;
  /** How long the peer stalls the next time it drains each kind of input from its inbox. */
  readonly stalls = new Map<Taken, number>();
  /** If set, the next write fails, before or after it takes effect. */
  failing: { readonly isDone: boolean; readonly downMs: number } | undefined;
  /** How long the peer stays down after the next death; 0 for a random time. */
  downMs = 0;
  /** The extra delay before the other peers are notified of the next death. */
  newsLateMs = 0;
  starts = 0;
  /** That of the latest start that has opened the store. */
  incarnation = 0;
  /** The last incarnation before all peers were stopped. 0 if they never were. */
  stoppedIncarnation = 0;
  /** Whether, at some time since the last start, no process of any peer was running. */
  isCold = true;
  /** Whether the store was ever opened. It was not if the disk failed at the first attempt. */
  #wasOpened = false;
  /** A crash that is armed for the next process. */
  #armed: ArmedCrash | undefined;
  readonly #options: PeerOptions;
  /** How long the current loop iteration has taken so far. */
  #elapsed = 0;
  #isBusy = false;

  constructor(options: PeerOptions) {
    this.#options = options;
    const { position, ids, queue, plan, checker } = options;
    this.position = position;
    this.id = ids[position] ?? "";
    const image = checker.images.get(this.id);
    if (image === undefined) throw new InvariantError(`no disk image for ${this.id}`);
    this.image = image;
    this.clock = new SimClock(() => {
      if (this.#isBusy) this.#elapsed += plan.stepMs;
      return queue.now + this.#elapsed;
    }, plan.clockRates[position] ?? 1);
  }

  get isUp(): boolean {
    return this.process !== undefined;
  }

  /** The virtual time that the current loop iteration has reached. Unlike a reading of `clock`, this takes no time. */
  get now(): number {
    return this.#options.queue.now + this.#elapsed;
  }

  /** Starts a process, unless one is running or all peers are stopped. An error during startup counts as a death. */
  start(): void {
    const { plan, checker, createRaft, ambush, chronicle } = this.#options;
    const { release, deployed, intake, isOver, isOwn, code } = this.#options.tenure();
    const { createMachine } = release;
    if (this.process !== undefined || isOver) return;
    this.#elapsed = 0;
    const coldStart = this.isCold;
    this.isCold = false;
    const armed = this.#armed;
    this.#armed = undefined;
    let process: Process | undefined;
    this.starts++;
    const at = (point: CrashPoint) => {
      if (process !== undefined) process.at(point);
      else if (armed?.point === point && armed.skip-- <= 0) throw new Killed(point);
    };
    try {
      at("before opening");
      let commits = 0;
      const onDelay = () => {
        const { delayMs, fail } = this.#remainingFault ?? this.diskFault;
        this.#remainingFault = undefined;
        if (fail !== undefined) throw diskError(fail);
        // Writes other than Raft's store only what follows from the log, so their delay can come after them.
        if (delayMs && process !== undefined) this.#delay(delayMs);
        at("before commit");
        if (commits++ > 0) at("between commits");
      };
      Object.assign(this.disk, { latencyMs: () => 1, onDelay });
      this.#beginWrite();
      const store = this.#openStore(this.disk);
      this.#wasOpened = true;
      this.incarnation = store.state.incarnation;
      this.image.checkFound(store.state);
      at("after opening");
      const refusal = deployed?.leftOut.get(this.id);
      if (refusal !== undefined) throw refusal;
      const wall = () => this.clock.wallAt(this.now);
      const inner = createMachine();
      const who = `${this.id} (incarnation ${store.state.incarnation})`;
      const { large } = plan;
      const padding = large && storesState(inner) ? () => this.#padding(large) : undefined;
      const onApplied = chronicle && ((command: LoggedCommand) => chronicle.applied(this.id, this.now, command));
      const watch = (instance: AnyStateMachine) =>
        withCode(checker.watch(instance, who, { wall, padding, onApplied }), code);
      const machine = watch(inner);
      const simulated = new SimStore(store, {
        at,
        touch: () => {
          commits = 0;
          if (process?.isLingering) throw new Killed("idle");
        },
        beginWrite: () => this.#beginWrite(),
        written: (save) => {
          if (process !== undefined) checker.saved(process, save);
        },
        endWrite: () => this.#endWrite(),
        restoring: (index) => {
          this.#elapsed += this.restoreMs;
          (process?.machine ?? machine).beginsAt(index);
        },
      });
      process = new Process(
        {
          id: this.id,
          plan,
          coldStart,
          store: simulated,
          machine,
          createMachine: () => watch(createMachine()),
          isOwn,
          deployed,
          intake,
          clock: this.clock,
          image: this.image,
          checker,
          contact: new Contact(timingOf(plan)),
          preVotes: new PreVotes(),
          createRaft,
          reports: this.#options.reports,
          onWarning: warningsAbout(createMachine, inner),
          beforeSave: (resume) => this.#suspendIfFaulty(process as Process, resume),
          ambush,
          processOf: this.#options.processOf,
          onApply: () => {
            this.#elapsed += this.applyMs;
          },
          onDrain: (raft) => this.#watchForStall(raft),
          send: (packet) => this.#options.send(packet, this.now),
          reply: (client, replies) => this.#options.reply(client, replies, this.now),
        },
        armed,
      );
      this.process = process;
      // The checker must see now which entries are committed from the start. The process may become leader in its first
      // iteration, and would then seem to have committed them in its own term.
      checker.observe(process);
      checker.rests(process);
      process.driver.addClient(0);
      process.busyUntil = this.now;
      this.#elapsed = 0;
      this.wake(process, process.busyUntil);
    } catch (error) {
      this.#onError(process, error);
    }
  }

  /** The pieces that make a state large. They have no bytes, but take time. */
  *#padding({ pieces, pieceMs }: LargeState): Generator<Uint8Array> {
    for (let piece = 0; piece < pieces; piece++) {
      this.#elapsed += pieceMs;
      yield new Uint8Array();
    }
  }

  #openStore(disk: MemoryDisk): MemoryStore {
    const { plan, ids } = this.#options;
    return MemoryStore.open({
      disk,
      identity: { cluster: "simulated", peer: this.id, store: `store of ${this.id}` },
      configuration: { voters: ids.slice(0, plan.voters) },
      born: this.#wasOpened,
      replaceBytes: plan.replaceBytes,
    });
  }

  /** The store as it is now. Its copy has no faults, so a deploy is checked also against a peer that starts late. */
  copyStore(): StoppedStore {
    const disk = this.disk.copy();
    return { id: this.id, open: () => this.#openStore(disk), ownBytes: this.#options.plan.ownBytes };
  }

  /** Writes a durable state back, as a clean stop does. If the disk fails, the next start replays these changes. */
  writeBack(): void {
    const { process } = this;
    if (process === undefined || this.isPaused) return;
    try {
      process.driver.writeBack();
    } catch (error) {
      this.#onError(process, error);
    }
  }

  /** Ends all processes of this peer, also one that has lost its disk. */
  stop(): void {
    this.#endLingering(this.lingering);
    this.kill();
    this.stoppedIncarnation = this.incarnation;
  }

  /** Schedules a loop iteration at the time `at`, or when the process's last iteration ends. */
  wake(process: Process, at: number): void {
    const due = Math.max(at, process.suspended ? this.delayedUntil : process.busyUntil);
    if (due >= process.nextIterationAt) return;
    process.nextIterationAt = due;
    this.#options.queue.add(due, () => {
      // An earlier iteration was scheduled after this one, and has replaced it.
      if (process.nextIterationAt !== due || process.isDead) return;
      process.nextIterationAt = Number.POSITIVE_INFINITY;
      if (!this.isPaused) this.#iterate(process);
    });
  }

  /** Schedules a loop iteration soon, because the process has new input. */
  notify(process: Process): void {
    const { plan, draw, queue } = this.#options;
    this.wake(process, queue.now + draw.between(plan.wakeMs));
  }

  resume(): void {
    this.isPaused = false;
    for (const process of [this.process, this.lingering]) if (process !== undefined) this.notify(process);
  }

  /** Arms a crash: in the running process, or in the next one if none is running or the point belongs to the start. */
  arm(crash: ArmedCrash): void {
    if (crash.point === "before opening" || crash.point === "after opening" || this.process === undefined) {
      this.#armed = crash;
    } else this.process.arm(crash);
  }

  disarm(): void {
    this.#armed = undefined;
    this.process?.disarm();
  }

  /** Kills the process between two iterations. @param lingerMs how long it keeps running without its disk. */
  kill(lingerMs = 0): void {
    const { process } = this;
    if (process === undefined) return;
    if (lingerMs > 0) {
      const { queue } = this.#options;
      this.#endLingering(this.lingering);
      process.isLingering = true;
      this.lingering = process;
      queue.add(queue.now + lingerMs, () => this.#endLingering(process));
      this.process = undefined;
      this.#options.onDeath({ process, role: process.role, point: "idle" });
      return;
    }
    this.#onError(process, new Killed("idle"));
  }

  /** Flips one bit in a table. @param place which bit, from 0 to 1. @returns false if the table has none. */
  flipBit(table: FlippedTable, place: number): boolean {
    const keys = table === "meta" ? META_KEYS : this.disk.keysFrom(table, 0);
    const at = place * keys.length;
    const key = keys[Math.floor(at)];
    const bytes = key === undefined ? 0 : (this.disk.get(table, key)?.byteLength ?? 0);
    if (key === undefined || bytes === 0) return false;
    this.isDamaged = true;
    this.disk.flipBit(table, key, Math.floor((at % 1) * bytes * 8));
    return true;
  }

  /** Kills the process and deletes the disk. The next process finds an empty one. */
  loseDisk(downMs: number): void {
    this.isDamaged = true;
    this.downMs = downMs;
    this.kill();
    this.disk = new MemoryDisk();
  }

  /** Marks the peer as permanently failed. */
  giveUp(): void {
    this.isGivenUp = true;
    this.kill();
  }

  #iterate(process: Process): void {
    const { queue, onIteration } = this.#options;
    const { lastApplied } = process;
    const wasSuspended = process.suspended !== undefined;
    this.#elapsed = ITERATION_MS;
    this.#isBusy = true;
    try {
      process.iterate();
    } catch (error) {
      if (error !== SUSPENDED) this.#onError(process, error);
      if (process.isDead) return;
    }
    this.#traceOtherEntries(process, lastApplied);
    process.busyUntil = process.suspended ? Infinity : Math.max(this.now, this.delayedUntil);
    if (process.suspended === undefined) onIteration(process);
    const { driver } = process;
    this.#isBusy = false;
    this.#elapsed = 0;
    // A resumed iteration has not drained the inbox.
    const hasWork = wasSuspended || process.suspended !== undefined || driver.isBusy;
    this.wake(process, hasWork ? queue.now : this.clock.worldTime(driver.wakeAt));
  }

  /** Traces the entries that were applied after `before` and after the last command, such as a leader's no-op. */
  #traceOtherEntries({ machine, lastApplied: lastIndex }: Process, before: number): void {
    const firstIndex = Math.max(before, machine.lastIndex) + 1;
    if (firstIndex > lastIndex) return;
    this.#options.chronicle?.step(this.id, { at: this.now, kind: "apply", firstIndex, lastIndex });
  }

  /** Makes a save under `diskFault` take effect, or fail, at its end. */
  #suspendIfFaulty(process: Process, resume: () => void): void {
    const { delayMs = 0, fail } = this.diskFault;
    if (delayMs === 0 && fail === undefined) return;
    this.#delay(fail === undefined ? delayMs : delayMs + FAILURE_MS);
    this.#remainingFault = { fail };
    process.suspended = resume;
    throw SUSPENDED;
  }

  #delay(ms: number): void {
    this.delayedUntil = Math.max(this.delayedUntil, this.now) + ms;
  }

  /** Returns a function to call after the inbox is drained. It stalls the peer if a stall is armed for that input. */
  #watchForStall(raft: Process["raft"]): (() => void) | undefined {
    const { stalls } = this;
    if (stalls.size === 0) return undefined;
    const taken = watchLog(raft);
    return () => {
      const having = stalls.has("mail") ? "mail" : taken();
      const ms = stalls.get(having);
      if (ms === undefined) return;
      stalls.delete(having);
      // A process that has lost its disk no longer stands for the peer.
      if (raft === this.process?.raft) this.#options.chronicle?.hangs(this.id, this.now, ms);
      this.#elapsed += ms;
    };
  }

  #beginWrite(): void {
    const { plan, draw } = this.#options;
    this.#elapsed += draw.between(plan.saveMs) + this.slowMs;
    if (this.isFull) throw new RaftError("ERR_STORAGE_FULL", "the simulated disk is full");
    if (this.failing !== undefined && !this.failing.isDone) this.#fail(this.failing.downMs);
  }

  #endWrite(): void {
    if (this.failing?.isDone) this.#fail(this.failing.downMs);
  }

  #fail(downMs: number): never {
    this.failing = undefined;
    this.downMs = downMs;
    throw new RaftError("ERR_STORAGE_FAILED", "the simulated disk fails");
  }

  /** Handles an error that killed a process or prevented its start. Reports errors that no fault explains. */
  #onError(process: Process | undefined, error: unknown): void {
    this.#elapsed = 0;
    this.#isBusy = false;
    this.#remainingFault = undefined;
    this.delayedUntil = Math.min(this.delayedUntil, this.#options.queue.now);
    const { checker, onDeath, reports } = this.#options;
    const isKilled = (thrown: unknown): thrown is Killed => thrown instanceof Killed;
    const cause = error instanceof RaftError && isKilled(error.cause) ? error.cause : error;
    const isReported =
      reports !== undefined &&
      cause instanceof RaftError &&
      (cause.code.startsWith("ERR_MACHINE_") || cause.code === "ERR_DIVERGED" || errorTagOf(cause) === "injected");
    if (!isKilled(cause) && !isReported && !this.#isExpected(cause)) {
      checker.broken(process ?? { id: this.id, incarnation: this.starts }, cause);
    }
    if (process !== undefined && process === this.lingering) {
      this.#endLingering(process);
      return;
    }
    this.process = undefined;
    if (process !== undefined) this.#markDead(process);
    onDeath({ process, role: process?.role ?? "follower", point: isKilled(cause) ? cause.point : "disk" });
    if (isReported) reports.onFailed(cause);
  }

  /** Whether a fault of this peer's disk explains the error. */
  #isExpected(error: unknown): boolean {
    if (!(error instanceof RaftError)) return false;
    switch (error.code) {
      case "ERR_STORAGE_FULL":
      case "ERR_STORAGE_FAILED":
        return true;
      case "ERR_STORAGE_CORRUPT":
      case "ERR_STORAGE_LOST":
        this.isGivenUp = this.isDamaged;
        return this.isDamaged;
      default:
        return false;
    }
  }

  #endLingering(lingering: Process | undefined): void {
    if (lingering === undefined || lingering !== this.lingering) return;
    this.lingering = undefined;
    this.#markDead(lingering);
  }

  #markDead(process: Process): void {
    process.isDead = true;
    this.#options.checker.ended(process);
  }
}
