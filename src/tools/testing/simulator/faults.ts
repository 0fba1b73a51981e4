import type { MessageType } from "../../../raft/message.ts";
import type { Role } from "../../../raft/state.ts";
import { CRASH_POINTS, type CrashPoint, RARE_POINTS, rolesAt } from "./crash-points.ts";
import type { Draw } from "./draw.ts";
import { type CutShape, SHAPES } from "./shapes.ts";
import type { Taken } from "./stall.ts";

/** A peer by its number, or whichever peer leads when the fault is injected. */
export type Victim = number | "leader";

/** One request of a membership change. The operator chooses the peer when the leader handles it. */
export type ChangeStep = "add" | "promote" | "remove" | "remove leader";

/**
 * What happens when a leader has accepted a step:
 * - `unsaved`: it dies after sending the entry, and before saving it.
 * - `cut off`: it reaches only learners and the peer that the step concerns, so the entry is likely to be overwritten.
 * - `power loss`: all peers die within a few milliseconds.
 * - `snapshots`: all peers take a snapshot.
 */
export type Mishap = "unsaved" | "cut off" | "power loss" | "snapshots";

/** What an operator asks of every peer that considers itself leader. A refused request is repeated for `tryMs`. */
type Operation =
  /** Changes the membership. Each step is requested as soon as the previous one is accepted, committed or not. */
  | {
      readonly kind: "change";
      readonly steps: readonly ChangeStep[];
      /** Whether the steps target arbitrary peers, instead of suitable ones. */
      readonly isCareless: boolean;
      readonly tryMs: number;
      /** The mishap that follows the last step. */
      readonly mishap: Mishap | undefined;
      /** How long the mishap lasts. */
      readonly forMs: number;
    }
  /** Transfers the leadership. */
  | {
      readonly kind: "transfer";
      /** Whether a random peer is named as the target. Otherwise the leader chooses. */
      readonly isNamed: boolean;
      readonly tryMs: number;
      /** The delay of packets to the target. TimeoutNow may then arrive after the transfer was aborted. */
      readonly lateMs: number;
      /** How long the leader then receives nothing from the target, and so does not detect its campaign. */
      readonly deafMs: number;
    };

export type FaultAction =
  | Operation
  /** Kills each victim when it next passes `point`, in `role` if one is given. It restarts `downMs` later. */
  | {
      readonly kind: "crash";
      readonly victims: readonly Victim[];
      readonly point: CrashPoint;
      readonly role: Role | undefined;
      /** How many times the victim passes the point before it crashes. */
      readonly skip: number;
      readonly downMs: number;
      /** How long the process keeps computing and sending without its disk. It dies earlier if it needs the disk. */
      readonly lingerMs: number;
      /** The extra delay before the other peers are notified of the crash. */
      readonly newsLateMs: number;
    }
  /** Suspends the victims. */
  | { readonly kind: "pause"; readonly victims: readonly Victim[]; readonly forMs: number }
  /** Blocks links between peers; see {@link SHAPES}. The shape applies to the peers in the sequence of `order`. */
  | { readonly kind: "cut"; readonly shape: CutShape; readonly order: readonly number[]; readonly forMs: number }
  /** Adds noise to all links. If `of` is given, it affects only packets that contain a message of this type. */
  | {
      readonly kind: "storm";
      readonly of: MessageType | undefined;
      readonly loss: number;
      readonly delayMs: number;
      readonly forMs: number;
    }
  /**
   * Makes a peer lag behind the others while its clients can still reach it. They query it continuously, and have the
   * leader commit a command before each query.
   */
  | {
      readonly kind: "strand";
      readonly victim: Victim;
      /** The delay of packets to the peer. */
      readonly lateMs: number;
      /** After this time, packets from the peer are lost. Undefined: never. */
      readonly muteAfterMs: number | undefined;
      /** How long the peer is then paused. */
      readonly pauseMs: number;
      /** How often the peer crashes meanwhile. */
      readonly crashes: number;
      readonly forMs: number;
      /** The time between two queries. */
      readonly pressMs: number;
    }
  /**
   * Partitions the leader from a rival. After `afterMs`, about the rival's election timeout, restarts all other peers
   * and partitions them from the leader too. They were in contact with it until then, so leader stickiness must survive
   * the restart: clients are still querying the old leader. Until the restarts, clients issue only queries.
   */
  | {
      readonly kind: "usurp";
      readonly rival: number;
      readonly afterMs: number;
      readonly downMs: number;
      readonly forMs: number;
      readonly pressMs: number;
    }
  /** The monotonic clocks jump forward. If all peers are victims, this models a host that was suspended. */
  | { readonly kind: "clock"; readonly victims: readonly Victim[]; readonly jumpMs: number }
  /** A peer's wall clock jumps forward or back. */
  | { readonly kind: "wall"; readonly victim: Victim; readonly jumpMs: number }
  | { readonly kind: "slow disk"; readonly victim: Victim; readonly saveMs: number; readonly forMs: number }
  | { readonly kind: "full disk"; readonly victim: Victim; readonly forMs: number }
  /** Applying a command takes `applyMs`, and restoring a snapshot half of `forMs`. */
  | {
      readonly kind: "slow machine";
      readonly victims: readonly Victim[];
      readonly applyMs: number;
      readonly forMs: number;
    }
  /** Each victim stalls the next time it has drained `having` from its inbox, before it saves or replies. */
  | { readonly kind: "stall"; readonly victims: readonly Victim[]; readonly having: Taken; readonly forMs: number }
  /** Crashes peers at rarely reached crash points; see `RareCrashes`. */
  | { readonly kind: "ambush"; readonly chance: number; readonly forMs: number }
  /** The next write fails: after taking effect if `isDone`, otherwise before it has changed anything. */
  | { readonly kind: "failing disk"; readonly victim: Victim; readonly isDone: boolean; readonly downMs: number }
  /** Flips a bit on the disk. The peer cannot survive that, so a majority is always spared. */
  | {
      readonly kind: "flipped bit";
      readonly victim: Victim;
      readonly table: FlippedTable;
      readonly place: number;
      /** Whether the peer is restarted at once, and so reads the damaged store. */
      readonly isStarted: boolean;
    }
  /** Deletes the disk. A majority is always spared. */
  | { readonly kind: "lost disk"; readonly victim: Victim; readonly downMs: number }
  /** Sends many commands at once, in one message if `together`. */
  | { readonly kind: "burst"; readonly commands: number; readonly bytes: number; readonly together: boolean }
  /** Sends one large command. */
  | { readonly kind: "giant"; readonly bytes: number }
  /** Makes the peer take a snapshot. */
  | { readonly kind: "snapshot"; readonly victim: Victim };

/** The tables in which bits are flipped. `log` is listed twice to double its weight. */
export const FLIPPED_TABLES = ["meta", "log", "log", "terms", "snapshot"] as const;
export type FlippedTable = (typeof FLIPPED_TABLES)[number];

export type PlannedFault = { readonly atMs: number } & FaultAction;
export type FaultKind = FaultAction["kind"];
export type Fault<Kind extends FaultKind> = Extract<PlannedFault, { readonly kind: Kind }>;

/** The types that a storm may be limited to. When entries are lost and votes arrive, logs diverge (Figure 8). */
const MESSAGE_TYPES = [
  ...["AppendEntries", "AppendEntries", "AppendEntriesReply", "InstallSnapshot", "InstallSnapshotReply"],
  ...["RequestVote", "RequestVoteReply", "PreVoteReply", "ReadIndexReply"],
] as unknown as readonly [MessageType, ...MessageType[]];

/** Kinds of faults that are only drawn together with an `ambush`. */
type RareCrashKind = "slow machine" | "stall" | "ambush";
type DrawnKind = Exclude<FaultKind, RareCrashKind | Operation["kind"]>;

/** The relative weight of each kind. Each plan omits some kinds. */
const WEIGHTS: Readonly<Record<DrawnKind, number>> = {
  crash: 10,
  pause: 4,
  cut: 8,
  storm: 4,
  strand: 3,
  usurp: 2,
  clock: 4,
  wall: 2,
  burst: 2,
  giant: 1,
  snapshot: 2,
  "slow disk": 2,
  "full disk": 1,
  "failing disk": 2,
  "flipped bit": 0.5,
  "lost disk": 0.3,
};

interface FaultOptions {
  readonly peers: number;
  readonly forMs: number;
  readonly electionMs: readonly [number, number];
  /** Whether monotonic clocks may jump, which makes leases unsafe. */
  readonly mayJump: boolean;
}

/** Draws which kinds of faults a run has and how often, and then the faults, sorted by time. */
export function drawFaults(draw: Draw, options: FaultOptions): readonly PlannedFault[] {
  const weights = Object.fromEntries(
    Object.entries(WEIGHTS).map(([kind, weight]) => [kind, draw.chance(0.6) ? weight * draw.between([0.2, 1]) : 0]),
  ) as Record<DrawnKind, number>;
  if (!options.mayJump) weights.clock = 0;
  const gapMs = draw.skewed([120, 2_500]);
  const faults: PlannedFault[] = [];
  if (Object.values(weights).every((weight) => weight === 0) || draw.chance(0.03)) return faults;
  for (let atMs = draw.between([0, 2 * gapMs]); atMs < options.forMs; atMs += draw.between([0, 2 * gapMs])) {
    faults.push({ atMs, ...drawFault(draw, draw.weighted(weights), options, gapMs) });
  }
  return faults;
}

/** The relative weight of each kind for the last fault. */
const LAST_FAULT_WEIGHTS = { strand: 4, cut: 3, crash: 2, storm: 2, pause: 1, usurp: 1 } as const;

/**
 * In some runs, draws one more fault shortly before the faults end. Its effects persist when the peers are healed, and
 * no later fault masks them, so recovery alone has to deal with them.
 */
export function drawLastFault(draw: Draw, options: FaultOptions): readonly PlannedFault[] {
  const { forMs, electionMs } = options;
  if (!draw.chance(0.3)) return [];
  const atMs = Math.max(0, forMs - draw.between([0, 5 * electionMs[1]]));
  return [{ atMs, ...drawFault(draw, draw.weighted(LAST_FAULT_WEIGHTS), options, electionMs[1]) }];
}

function drawFault(draw: Draw, kind: DrawnKind, { peers, electionMs }: FaultOptions, gapMs: number): FaultAction {
  const all = Array.from({ length: peers }, (_, at) => at);
  const victim = () => (draw.chance(0.4) ? "leader" : draw.integer(0, peers - 1));
  const victims = () => Array.from({ length: draw.chance(0.7) ? 1 : draw.integer(1, peers) }, victim);
  // From less than a heartbeat to many elections. Frequent faults are short, or nothing would ever be committed.
  const duration = () => draw.skewed([5, Math.min(20 * electionMs[1], Math.max(3 * electionMs[1], 5 * gapMs))]);
  switch (kind) {
    case "crash": {
      const isRare = draw.chance(0.5);
      const point = draw.pick(isRare ? RARE_POINTS : (CRASH_POINTS as [CrashPoint, ...CrashPoint[]]));
      const role = draw.chance(0.4) ? draw.pick(rolesAt(point)) : undefined;
      // Peers rarely reach such a point, so usually all of them are victims.
      const isUnlikely = isRare || role === "candidate" || role === "pre-candidate";
      return {
        kind,
        victims: isUnlikely && draw.chance(0.6) ? all : victims(),
        point,
        role,
        skip: draw.chance(isUnlikely ? 0.9 : 0.7) ? 0 : draw.integer(1, 20),
        downMs: draw.chance(0.6) ? draw.between([5, 100]) : duration(),
        lingerMs: draw.chance(0.2) ? draw.between([1, 2 * electionMs[1]]) : 0,
        newsLateMs: draw.chance(0.2) ? draw.between([0, 6 * electionMs[1]]) : 0,
      };
    }
    case "pause":
      return { kind, victims: victims(), forMs: duration() };
    case "cut": {
      const order = draw.shuffled(all);
      return { kind, shape: draw.pick(SHAPES), order, forMs: duration() };
    }
    case "storm": {
      // With one type, delays may be longer than a leadership, so that messages to or from a former leader arrive.
      const of = draw.chance(0.5) ? draw.pick(MESSAGE_TYPES) : undefined;
      return {
        kind,
        of,
        loss: draw.chance(0.3) ? 0 : draw.between([0, 0.7]),
        delayMs: of === undefined ? draw.skewed([1, 2 * electionMs[1]]) : draw.between([0, 5 * electionMs[1]]),
        forMs: of === undefined ? duration() : draw.between([0, 10 * electionMs[1]]),
      };
    }
    case "strand":
      return {
        kind,
        victim: draw.chance(0.5) ? "leader" : draw.integer(0, peers - 1),
        lateMs: draw.chance(0.7) ? draw.between([0, 2 * electionMs[1]]) : 0,
        muteAfterMs: draw.chance(0.7) ? draw.skewed([0, electionMs[1]]) : undefined,
        pauseMs: draw.chance(0.4) ? draw.between([0, 3 * electionMs[1]]) : 0,
        crashes: draw.chance(0.4) ? draw.integer(1, 6) : 0,
        forMs: draw.between([electionMs[0], 5 * electionMs[1]]),
        pressMs: draw.between([5, 40]),
      };
    case "usurp":
      return {
        kind,
        rival: draw.integer(0, peers - 1),
        afterMs: draw.between([0.8 * electionMs[0], 1.5 * electionMs[1]]),
        downMs: draw.between([1, 20]),
        forMs: draw.between([0.5 * electionMs[0], 2 * electionMs[1]]),
        pressMs: draw.between([5, 20]),
      };
    case "clock":
      return { kind, victims: draw.chance(0.5) ? [victim()] : all, jumpMs: duration() };
    case "wall":
      return { kind, victim: victim(), jumpMs: draw.between([-1, 1]) * draw.skewed([1, 1e8]) };
    case "slow disk":
      return { kind, victim: victim(), saveMs: draw.skewed([1, 3 * electionMs[1]]), forMs: duration() };
    case "full disk":
      return { kind, victim: victim(), forMs: duration() };
    case "failing disk":
      return { kind, victim: victim(), isDone: draw.chance(0.5), downMs: draw.between([5, 500]) };
    case "flipped bit": {
      const drawn = { victim: victim(), table: draw.pick(FLIPPED_TABLES), place: draw.random() } as const;
      // Mostly near the end of the log, where the damage could be mistaken for a torn write.
      const place = drawn.table === "log" ? Math.sqrt(Math.sqrt(drawn.place)) : drawn.place;
      return { kind, ...drawn, place, isStarted: draw.chance(0.7) };
    }
    case "lost disk":
      return { kind, victim: victim(), downMs: draw.between([5, 500]) };
    case "burst":
      return { kind, commands: draw.integer(2, 40), bytes: draw.integer(1, 100), together: draw.chance(0.5) };
    case "giant":
      return { kind, bytes: draw.integer(1_000, 20_000) };
    case "snapshot":
      return { kind, victim: victim() };
  }
}
