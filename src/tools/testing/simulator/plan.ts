import { DEFAULT_LIMITS } from "../../../raft/options.ts";
import { drawDeploy, type PlannedDeploy } from "./deploy/plan.ts";
import { Draw } from "./draw.ts";
import { drawFaults, drawLastFault, type PlannedFault } from "./faults.ts";
import { drawOperations } from "./operations.ts";
import { drawRareCrashes } from "./rare-crashes.ts";

/** What happens to packets between peers. Probabilities are per packet. */
export interface LinkNoise {
  readonly delayMs: readonly [min: number, max: number];
  /** The probability that a packet is lost. */
  readonly loss: number;
  /** The probability that a packet arrives twice. */
  readonly duplicate: number;
  /** The probability that a packet is held back for `heldMs`, so that later ones overtake it. */
  readonly hold: number;
  readonly heldMs: readonly [min: number, max: number];
  /**
   * The probability that a copy of a packet arrives up to half a minute later. It may come from an election, a leader
   * or a process that is long gone.
   */
  readonly ghost: number;
}

/** A large `state`, scaled down. */
export interface LargeState {
  /** See `SnapshotPolicy.smallPieces`. */
  readonly smallPieces: number;
  /** How many empty pieces a snapshot has in addition, and how long each takes. */
  readonly pieces: number;
  readonly pieceMs: number;
}

/** Everything that a seed determines before a run begins. All randomness during the run also derives from the seed. */
export interface Plan {
  readonly seed: number;
  readonly peers: number;
  /** How many of the peers are in the first configuration. The others run too, and wait to be added. */
  readonly voters: number;
  /** How long faults are injected. Recovery is checked afterwards. */
  readonly forMs: number;
  readonly heartbeatMs: number;
  readonly electionMs: readonly [number, number];
  /** How many times the election timeout may double. */
  readonly maxElectionBackoff: number;
  /** The maximum drift of a peer's clock rate: 0.1 means 10 %. Leases allow for it. */
  readonly maxClockDrift: number;
  /** The speed of each peer's clock, relative to virtual time. */
  readonly clockRates: readonly number[];
  /** Whether leaders may serve queries from their lease. */
  readonly leases: boolean;
  /** Whether an idle cluster sleeps. */
  readonly quiesce: boolean;
  /** The periods in which clients begin no operation, in ascending order. */
  readonly idle: readonly (readonly [fromMs: number, untilMs: number])[];
  /** Whether leaders send entries to a majority first. */
  readonly majorityFirst: boolean;
  /** Whether spare followers may wait for the next heartbeat. */
  readonly defersToHeartbeat: boolean;
  /** Whether the key-value map is the durable one, which keeps its entries in the stores. */
  readonly durable: boolean;
  /** Whether the snapshots that two peers take of the same state differ in their bytes. */
  readonly ownBytes: boolean;
  /** How many bytes of a durable state are written at a time when a snapshot replaces it. */
  readonly replaceBytes: number;
  readonly snapshotEvery: number;
  /** See `Settings.spacesSnapshots`. Default: false. */
  readonly spacesSnapshots?: boolean | undefined;
  /** Makes a field `state` of any size behave like a large one. Default: only its own size counts. */
  readonly large?: LargeState;
  readonly chunkBytes: number;
  readonly limits: {
    readonly maxMessageBytes: number;
    readonly maxInflightMessages: number;
    readonly maxInflightBytes: number;
    readonly cacheBytes: number;
  };
  readonly maxPendingBytes: number;
  readonly noise: LinkNoise;
  /** Whether the network drops packets from and to processes that have died. */
  readonly fenced: boolean;
  /** Whether senders are notified of lost packets, as in the lab's network. */
  readonly tellsLoss: boolean;
  /** Whether peers are notified when another peer dies. */
  readonly news: boolean;
  /** The shortest and the longest time that a save takes. */
  readonly saveMs: readonly [number, number];
  /** The shortest and the longest time from the arrival of a message to the peer's next loop iteration. */
  readonly wakeMs: readonly [number, number];
  /** How much time passes for a peer each time it reads its clock during an iteration. */
  readonly stepMs: number;
  readonly clients: number;
  readonly commandsPerSecond: number;
  readonly keys: number;
  /** The share of queries among the operations, from 0 to 1. */
  readonly queries: number;
  /** How long a client waits for a reply before it resends the operation. */
  readonly retryMs: number;
  /** How long a client waits before it abandons an operation. */
  readonly giveUpMs: number;
  readonly faults: readonly PlannedFault[];
  readonly deploy?: PlannedDeploy;
}

/** What a user may choose. Everything else is drawn. */
export interface PlanOptions {
  readonly peers?: number | undefined;
  readonly forMs: number;
  /** Whether some seeds change the membership and transfer the leadership, unless `peers` is given. Default false. */
  readonly mayChange?: boolean | undefined;
  /** See `SimulateOptions.quiesce`. With "drawn", the seed decides. Default false. */
  readonly quiesce?: boolean | "drawn" | undefined;
  /** Whether another machine is deployed in the course of the run. Default false. */
  readonly deploys?: boolean | undefined;
}

/** The fraction of seeds that do so. */
const CHANGING_SHARE = 0.4;
/** The fraction of seeds in which a field `state` is large. */
const LARGE_SHARE = 0.25;

/** Draws a plan. Each kind of fault is enabled or not, and has its own rate (swarm testing, Groce et al., 2012). */
export function drawPlan(
  seed: number,
  { peers: wanted, forMs, mayChange = false, quiesce: choice = false, deploys = false }: PlanOptions,
): Plan {
  const draw = new Draw(seed, "plan");
  const quiesce = choice === "drawn" ? new Draw(seed, "quiesce").chance(0.5) : choice;
  const size = wanted ?? draw.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]);
  const changes = new Draw(seed, "operations");
  const isChanging = mayChange && wanted === undefined && changes.chance(CHANGING_SHARE);
  const voters = isChanging ? changes.pick([1, 2, 2, 3, 3, 3, 4, 5]) : size;
  const peers = isChanging ? voters + changes.integer(2, 4) : size;
  const isUsual = draw.chance(0.5);
  const shortestMs = isUsual ? 150 : draw.between([60, 400]);
  const timing = {
    heartbeatMs: isUsual ? 50 : shortestMs * draw.between([0.1, 0.4]),
    // With election timeouts that are nearly equal, and not much longer than messages take, votes are often split.
    electionMs: [shortestMs, isUsual ? 300 : shortestMs * draw.between([1.02, 3])] as const,
  };
  const sometimes = (range: readonly [number, number], otherwise = 0) =>
    draw.chance(0.5) ? draw.skewed(range) : otherwise;
  const maxClockDrift = draw.pick([0, 0.001, 0.05, 0.1]);
  const leases = draw.chance(0.5);
  const snapshotEvery = draw.pick([10, 10, 30, 30, 100, 300, 1_000]);
  const options = { peers, forMs, electionMs: timing.electionMs, mayJump: !leases };
  const planned = deploys ? drawDeploy(seed, options) : undefined;
  return {
    seed,
    peers,
    voters,
    forMs,
    ...timing,
    maxElectionBackoff: new Draw(seed, "backoff").pick([0, 0, 0, 0, 1, 3]),
    maxClockDrift,
    clockRates: Array.from({ length: peers }, () => 1 + draw.between([-maxClockDrift, maxClockDrift])),
    leases,
    quiesce,
    idle: quiesce ? drawIdle(new Draw(seed, "idle"), forMs, timing.electionMs[1]) : [],
    majorityFirst: new Draw(seed, "majority first").chance(0.5),
    // Recording turns it off, but must not change a run. A run with `quiesce` is never recorded.
    defersToHeartbeat: quiesce,
    durable: new Draw(seed, "durable").chance(0.3),
    ownBytes: new Draw(seed, "own bytes").chance(0.4),
    replaceBytes: new Draw(seed, "replacements").pick([1, 1, 300, 1 << 20]),
    snapshotEvery,
    ...drawLargeState(new Draw(seed, "large state")),
    chunkBytes: draw.pick([200, 1_000, 4_096, 128 << 10]),
    limits: draw.chance(0.3)
      ? DEFAULT_LIMITS
      : {
          maxMessageBytes: draw.pick([1, 1, 200, 1_000, 1 << 20]),
          maxInflightMessages: draw.pick([1, 2, 8, 64]),
          maxInflightBytes: draw.pick([100, 2_000, 8 << 20]),
          cacheBytes: draw.pick([0, 300, 3_000, 16 << 20]),
        },
    maxPendingBytes: draw.chance(0.2) ? draw.integer(100, 2_000) : 64 << 20,
    noise: {
      delayMs: [
        draw.between([0.01, 1]),
        draw.chance(0.7) ? draw.between([1, 10]) : shortestMs * draw.between([0.05, 0.3]),
      ],
      loss: sometimes([0, 0.3]),
      duplicate: sometimes([0, 0.3]),
      hold: sometimes([0, 0.2]),
      heldMs: [5, timing.electionMs[1] * draw.between([0.1, 2])],
      ghost: sometimes([0, 0.3]),
    },
    fenced: draw.chance(0.6),
    tellsLoss: draw.chance(0.15),
    news: draw.chance(0.7),
    saveMs: draw.pick([[0.02, 0.5] as const, [0.02, 0.5] as const, [1, 15] as const]),
    wakeMs: [0.005, draw.pick([0.02, 0.02, 0.5, 5])],
    stepMs: draw.pick([0, 0, 0, 0.01, 0.05]),
    clients: draw.integer(2, 6),
    commandsPerSecond: 20,
    keys: draw.integer(1, 8),
    queries: draw.between([0, 0.7]),
    retryMs: draw.between([30, 1_000]),
    giveUpMs: draw.between([1_000, 10_000]),
    faults: [
      ...drawFaults(new Draw(seed, "faults"), options),
      ...drawLastFault(new Draw(seed, "last"), options),
      ...drawRareCrashes(new Draw(seed, "ambush"), options),
      ...(isChanging ? drawOperations(changes, options) : []),
      ...(planned?.faults ?? []),
    ],
    ...(planned && { deploy: planned.deploy }),
  };
}

function drawLargeState(draw: Draw): Pick<Plan, "large" | "spacesSnapshots"> {
  if (!draw.chance(LARGE_SHARE)) return {};
  const large = { smallPieces: draw.integer(1, 4), pieces: draw.pick([5, 30, 100]), pieceMs: draw.between([1, 5]) };
  return { large, spacesSnapshots: draw.chance(0.5) };
}

/** Draws idle periods. The shortest end as the cluster falls asleep, and the longest outlast two probes. */
function drawIdle(draw: Draw, forMs: number, timeoutMs: number): Plan["idle"] {
  const periods: [number, number][] = [];
  for (let at = draw.between([0, 5 * timeoutMs]); at < forMs; at += draw.between([0, 5 * timeoutMs])) {
    const from = at;
    at = Math.min(forMs, from + timeoutMs * draw.between(draw.chance(0.7) ? [1, 4] : [4, 50]));
    periods.push([from, at]);
  }
  return periods;
}
