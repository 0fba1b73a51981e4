import { Driver, type DriverOptions } from "../../../actors/peer/driver.ts";
import { type SnapshotPolicy, snapshotPolicy } from "../../../actors/peer/snapshot-policy.ts";
import type { TurnReport } from "../../../actors/peer/snapshot-turns.ts";
import { timingOf } from "../../../actors/peer/timing.ts";
import type { RaftFactory } from "../../../actors/recording/traced-raft.ts";
import type { Turn } from "../../../actors/shared/status-table.ts";
import { arrived, type Delivery, type Packet, packetOf } from "../../../actors/transport/wire.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { hashSeed, seededRandom } from "../../../base/random.ts";
import type { ChannelReply, ChannelRequest } from "../../../cluster/client/protocol.ts";
import { secretOfSeed } from "../../../machine/release/secret.ts";
import { versionNumber } from "../../../machine/release/version-number.ts";
import { describeUnstoredState } from "../../../machine/state-field/unstored-state.ts";
import type { Role } from "../../../raft/state.ts";
import type { PeerStore } from "../../../storage/store.ts";
import type { Checker } from "./checks/checker.ts";
import type { Contact } from "./checks/contact.ts";
import type { DiskImage } from "./checks/disk-image.ts";
import type { PreVotes } from "./checks/pre-votes.ts";
import type { WatchedMachine } from "./checks/states.ts";
import type { Subject } from "./checks/subject.ts";
import { type CrashPoint, Killed } from "./crash-points.ts";
import { Draw } from "./draw.ts";
import type { Plan } from "./plan.ts";
import type { RareCrashes } from "./rare-crashes.ts";
import type { Deployed } from "./release.ts";
import type { SimClock } from "./sim-clock.ts";
import { withSnapshotPrefix } from "./snapshot-prefix.ts";

/** A crash that fires when a process passes its point. */
export interface ArmedCrash {
  readonly point: CrashPoint;
  readonly role: Role | undefined;
  /** How many more times the process passes the point before it crashes. */
  skip: number;
}

/** What a process reports besides its replies, and to whom. */
export interface Reports extends Pick<DriverOptions, "trace" | "onSnapshot" | "onSnapshotFailed"> {
  /** See `DriverOptions.publish`. */
  publish(process: Process): void;
  /** The state machine or the disk has ended the process, or prevented its start. */
  onFailed(error: RaftError): void;
}

/** The environment of a process. */
export interface ProcessOptions extends Pick<DriverOptions, "onWarning" | "beforeSave" | "intake"> {
  readonly id: string;
  readonly plan: Plan;
  /** See `RaftOptions.coldStart`. */
  readonly coldStart: boolean;
  readonly store: PeerStore;
  readonly machine: WatchedMachine;
  /** Creates the instance for a snapshot from the leader. Default: the machine is treated like a built-in one. */
  readonly createMachine?: () => WatchedMachine;
  /** See `Tenure.isOwn`. Default: false. */
  readonly isOwn?: boolean;
  /** Omitted for the first release. */
  readonly deployed?: Deployed | undefined;
  readonly clock: SimClock;
  readonly image: DiskImage;
  readonly checker: Checker;
  /** Omitted in tests that fire timers manually. */
  readonly contact?: Contact;
  /** Omitted when `contact` is. */
  readonly preVotes?: PreVotes;
  readonly createRaft: RaftFactory | undefined;
  /** Default: it traces nothing, and a failed snapshot or restore is a violation. */
  readonly reports?: Reports | undefined;
  readonly ambush?: RareCrashes | undefined;
  /** The process of another peer, if that is up. Default: none is. */
  readonly processOf?: (peer: string) => Process | undefined;
  /** Called before each command is applied. */
  readonly onApply?: () => void;
  /** Called before the inbox is drained into the driver. @returns a function to call afterwards. */
  readonly onDrain?: (raft: Driver["raft"]) => (() => void) | undefined;
  readonly send: (packet: Packet) => void;
  readonly reply: (client: number, replies: readonly ChannelReply[]) => void;
}

/** A message in the inbox, from a peer, a client or the operator. */
type InboxItem =
  | { readonly order: () => void }
  | { readonly delivery: Delivery }
  | { readonly client: number; readonly request: ChannelRequest };

/** One incarnation of a peer: its driver, its inbox, and the points at which it may crash. */
export class Process implements Subject {
  readonly id: string;
  readonly incarnation: number;
  readonly snapshots: SnapshotPolicy;
  readonly image: DiskImage;
  readonly driver: Driver;
  readonly #options: ProcessOptions;
  /** The current instance. */
  machine: WatchedMachine;
  #inbox: InboxItem[] = [];
  /** When the oldest delivery in the inbox arrived, by the peer's clock. */
  #inboxSince = Number.POSITIVE_INFINITY;
  #armed: ArmedCrash | undefined;
  /** The most recent call to the state machine. */
  #call = "";
  #turn: Turn = "none";
  isDead = false;
  current = { since: 0, began: 0 };
  /** Whether the process has lost its disk, possibly to a successor. It dies when it next needs the disk. */
  isLingering = false;
  /** When the next loop iteration is due, in virtual time. */
  nextIterationAt = Number.POSITIVE_INFINITY;
  /** When the last loop iteration ends, in virtual time. Infinity while it is suspended. */
  busyUntil = 0;
  /** The rest of a loop iteration that is suspended in a write. */
  suspended: (() => void) | undefined;

  /** @throws whatever the driver's constructor throws. The process is then dead. */
  constructor(options: ProcessOptions, arm: ArmedCrash | undefined) {
    this.#options = options;
    this.#armed = arm;
    const { id, plan, coldStart, store, machine, createMachine, clock, image, createRaft, reports, deployed } = options;
    const { incarnation } = store.state;
    this.id = id;
    this.image = image;
    this.snapshots = snapshotPolicy(plan, machine.inner, plan.large?.smallPieces);
    this.incarnation = incarnation;
    const timing = timingOf(plan);
    const share = new Draw(plan.seed, "own bytes", id).random();
    const withOwnBytes = (inner: WatchedMachine) => (plan.ownBytes ? withSnapshotPrefix(inner, share) : inner);
    this.machine = machine;
    // Nothing admits the first release.
    const unstored = deployed === undefined && options.isOwn ? describeUnstoredState(machine.inner) : undefined;
    if (unstored !== undefined) throw new RaftError("ERR_MACHINE_MODULE", unstored);
    this.driver = new Driver({
      raft: {
        ...plan.limits,
        ...timing,
        leaseMs: plan.leases ? timing.leaseMs : 0,
        majorityFirstMs: plan.majorityFirst ? timing.majorityFirstMs : 0,
        maxDeferredBytes: plan.defersToHeartbeat ? timing.maxDeferredBytes : 0,
        id,
        coldStart,
        minStateIndex: deployed?.oneStateOf(id)?.minStateIndex,
        incarnation,
        random: seededRandom(hashSeed(plan.seed, id, incarnation)),
      },
      store,
      machine: withOwnBytes(machine),
      createMachine: createMachine && (() => withOwnBytes(this.#replaceMachine(createMachine()))),
      previousVersion: options.isOwn ? (deployed?.previousVersion ?? versionNumber(machine.version)) : undefined,
      acceptsOtherCode: deployed?.oneStateOf(id)?.accepts === true,
      secret: secretOfSeed(plan.seed),
      ...(options.intake && { intake: options.intake }),
      clock,
      links: { send: (bundles) => this.#send(bundles.map(packetOf)) },
      // A thread frees this memory. Here it is overwritten, to expose code that still reads from it.
      release: (buffer) => new Uint8Array(buffer).fill(0xee),
      reply: (client, replies) => {
        options.checker.observe(this);
        options.reply(client, replies);
        this.at("after reply");
      },
      calls: {
        enter: (call) => {
          // Later steps of a command are not crash points: the machine would treat `Killed` as the command's error.
          if (call === "apply" && this.#call === "apply") return;
          this.#call = call;
          if (call === "apply") this.#beforeApply();
          else if (call === "snapshot") this.#beforeSnapshot();
          else if (call === "restore") this.at("restore");
        },
        leave: () => {
          const call = this.#call;
          this.#call = "";
          if (call === "apply") this.at("after apply");
        },
      },
      publish: () => {
        this.at("before reply");
        reports?.publish(this);
      },
      snapshots: this.snapshots,
      turns: {
        publish: (turn) => {
          this.#turn = turn;
        },
        reportOf: (peer) => options.processOf?.(peer)?.turnReport,
      },
      chunkBytes: plan.chunkBytes,
      maxPendingBytes: plan.maxPendingBytes,
      onSnapshot: (info, installed) => {
        options.checker.snapshot(this, info.index, info.term);
        reports?.onSnapshot(info, installed);
      },
      onSnapshotFailed: reports?.onSnapshotFailed ?? ((error) => options.checker.broken(this, error)),
      onWarning: options.onWarning,
      beforeSave: options.beforeSave,
      trace: reports?.trace ?? false,
      createRaft,
    });
  }

  /** The store has already told the old instance at which entry the snapshot ends. */
  #replaceMachine(next: WatchedMachine): WatchedMachine {
    next.beginsAt(this.machine.lastIndex);
    this.machine = next;
    return next;
  }

  get raft(): Driver["raft"] {
    return this.driver.raft;
  }

  get lastApplied(): number {
    return this.driver.lastApplied;
  }

  get turnReport(): TurnReport {
    const { commitIndex, snapshot } = this.raft;
    return { turn: this.#turn, commitIndex, lastApplied: this.lastApplied, snapshotIndex: snapshot?.index ?? 0 };
  }

  now(): number {
    return this.#options.clock.now();
  }

  /** Puts a delivery into the inbox. @returns whether it wakes the process. */
  take(delivery: Delivery): boolean {
    const isQuiet = delivery.kind === "packet" && delivery.isQuiet;
    const arrivedAt = this.#options.clock.now();
    this.#inboxSince = Math.min(this.#inboxSince, arrivedAt);
    this.#inbox.push({ delivery: isQuiet ? arrived(delivery, arrivedAt) : delivery });
    return !isQuiet;
  }

  takeRequest(client: number, request: ChannelRequest): void {
    this.#inbox.push({ client, request });
  }

  /** Calls `order` when the inbox is next drained, where it may call the driver. */
  takeOrder(order: () => void): void {
    this.#inbox.push({ order });
  }

  /** Runs one loop iteration, or resumes the suspended one. @throws whatever kills or suspends the process. */
  iterate(): void {
    const { checker, contact, preVotes } = this.#options;
    if (this.suspended === undefined) this.#drainAndIterate();
    else this.suspended();
    this.suspended = undefined;
    checker.observe(this);
    if (!this.isLingering) checker.rests(this);
    contact?.ends(this, this.current.began);
    preVotes?.ends(this, this.current.began);
  }

  #drainAndIterate(): void {
    const { checker, clock, contact, preVotes } = this.#options;
    const began = clock.now();
    this.current = { since: Math.min(began, this.#inboxSince), began };
    contact?.begins(this, began);
    preVotes?.begins(this);
    this.#inboxSince = Number.POSITIVE_INFINITY;
    const items = this.#inbox;
    this.#inbox = [];
    const afterDrain = this.#options.onDrain?.(this.raft);
    for (const item of items) {
      if ("delivery" in item) {
        if (item.delivery.kind === "packet") {
          contact?.receives(item.delivery.from, began);
          preVotes?.receives(item.delivery, began);
        }
        this.driver.deliver(item.delivery);
      } else if ("order" in item) item.order();
      else this.driver.request(item.client, item.request);
      checker.observe(this);
    }
    if (items.length > 0) {
      afterDrain?.();
      this.at("mail");
    }
    this.driver.iterate();
  }

  arm(crash: ArmedCrash): void {
    this.#armed = crash;
  }

  disarm(): void {
    this.#armed = undefined;
  }

  /** Passes a crash point. @throws Killed if the process dies there. */
  at(point: CrashPoint): void {
    const { ambush } = this.#options;
    if (ambush?.isActive && !this.isLingering && ambush.fires(point, this.role)) throw new Killed(point);
    const armed = this.#armed;
    if (armed === undefined || armed.point !== point) return;
    if (armed.role !== undefined && armed.role !== this.role) return;
    if (armed.skip-- > 0) return;
    this.#armed = undefined;
    throw new Killed(point);
  }

  /** The current role. A process is a follower while its driver is being created. */
  get role(): Role {
    return this.driver?.raft.role ?? "follower";
  }

  /** Reports the commit to the checker first, so that the full replay has a result to compare with the machine's. */
  #beforeApply(): void {
    this.#options.checker.observe(this);
    this.#options.onApply?.();
    this.at("before apply");
  }

  /** Reports the commit to the checker first, since a durable machine's log is compacted in the same iteration. */
  #beforeSnapshot(): void {
    this.#options.checker.observe(this);
    this.at("freeze");
  }

  #send(packets: readonly Packet[]): void {
    const { checker, send } = this.#options;
    checker.observe(this);
    this.at("before sending");
    for (const packet of packets) {
      checker.sends(this, packet);
      send(packet);
      this.at("while sending");
    }
    this.at("after sending");
  }
}
