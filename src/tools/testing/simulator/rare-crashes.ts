import type { Role } from "../../../raft/state.ts";
import { type CrashPoint, RARE_POINTS } from "./crash-points.ts";
import type { Draw } from "./draw.ts";
import type { PlannedFault } from "./faults.ts";
import type { Taken } from "./stall.ts";

/** The fraction of rare places that are armed. Not all are, because a process must survive some to reach others. */
const SHARE = 0.4;
/**
 * The point that is always armed, because it is the hardest to reach: it needs a durable machine, a snapshot with many
 * records, and a process that has not crashed earlier.
 */
const HARDEST_POINT: CrashPoint = "between commits";

/**
 * Implements the fault `ambush`: crashes processes at places that they rarely reach. A place is a crash point together
 * with a role. Each place fires only once, so that later processes get past it to other places.
 */
export class RareCrashes {
  readonly #draw: Draw;
  /** For each place that has been reached, whether it is still armed. */
  readonly #armed = new Map<string, boolean>();
  #chance = 0;

  constructor(draw: Draw) {
    this.#draw = draw;
  }

  get isActive(): boolean {
    return this.#chance > 0;
  }

  /** @param chance the probability that a process crashes each time it passes an armed place. */
  activate(chance: number): void {
    this.#chance = chance;
  }

  deactivate(): void {
    this.#chance = 0;
  }

  /** Called when a process passes a point. @returns whether it crashes there. */
  fires(point: CrashPoint, role: Role): boolean {
    if (!isRarePlace(point, role)) return false;
    const place = `${point} / ${role}`;
    const isArmed = this.#armed.get(place) ?? (point === HARDEST_POINT || this.#draw.chance(SHARE));
    const fires = isArmed && this.#draw.chance(this.#chance);
    this.#armed.set(place, isArmed && !fires);
    return fires;
  }
}

const RARE_POINT_SET: ReadonlySet<CrashPoint> = new Set(RARE_POINTS);

function isRarePlace(point: CrashPoint, role: Role): boolean {
  return role === "pre-candidate" || role === "candidate" || RARE_POINT_SET.has(point);
}

interface RareCrashOptions {
  readonly peers: number;
  readonly forMs: number;
  readonly electionMs: readonly [number, number];
}

/** The faults that drive peers to rare places, with their relative weights. */
const WEIGHTS = { stall: 2, backlog: 3, "left behind": 5, deposed: 2, "dead leader": 1 } as const;

/**
 * In half of the runs, draws an `ambush` and the faults that drive peers to rare places: elections during a large apply
 * backlog, snapshots for lagging peers, and stalls within a loop iteration that outlast an election timeout.
 */
export function drawRareCrashes(draw: Draw, { peers, forMs, electionMs }: RareCrashOptions): readonly PlannedFault[] {
  if (!draw.chance(0.5)) return [];
  const [, longestMs] = electionMs;
  const all = Array.from({ length: peers }, (_, at) => at);
  const begin = draw.between([0, 0.5 * forMs]);
  const faults: PlannedFault[] = [
    { atMs: begin, kind: "ambush", chance: draw.between([0.1, 0.7]), forMs: draw.between([0.5, 1]) * forMs },
  ];
  const stall = (atMs: number, having: Taken): PlannedFault => {
    return { atMs, kind: "stall", victims: all, having, forMs: draw.between([1, 2]) * longestMs };
  };
  const death = (atMs: number): PlannedFault => {
    const where = { victims: ["leader"], point: "idle", role: undefined, skip: 0 } as const;
    return { atMs, kind: "crash", ...where, downMs: draw.between([5, 2 * longestMs]), lingerMs: 0, newsLateMs: 0 };
  };
  const gapMs = draw.between([longestMs, 8 * longestMs]);
  for (let atMs = begin; atMs < forMs; atMs += draw.between([0, 2 * gapMs])) {
    switch (draw.weighted(WEIGHTS)) {
      case "stall":
        faults.push(stall(atMs, draw.pick<Taken>(["mail", "entries"])));
        break;
      case "backlog": {
        const takes = { applyMs: draw.between([2, 60]), forMs: draw.between([2, 12]) * longestMs };
        faults.push({ atMs, kind: "slow machine", victims: all, ...takes });
        const commands = { commands: draw.integer(10, 40), bytes: draw.integer(1, 100), together: draw.chance(0.5) };
        faults.push({ atMs: atMs + draw.between([0, 50]), kind: "burst", ...commands });
        faults.push(death(atMs + draw.between([50, longestMs])));
        break;
      }
      case "left behind": {
        const cut = { shape: "one", order: draw.shuffled(all), forMs: draw.between([1, 8]) * longestMs } as const;
        faults.push({ atMs, kind: "cut", ...cut });
        // This snapshot compacts the entries that the peer lacks, which forces the leader to send a snapshot.
        const endMs = atMs + cut.forMs;
        faults.push({ atMs: endMs - draw.between([0, longestMs]), kind: "snapshot", victim: "leader" });
        if (draw.chance(0.75)) faults.push(stall(endMs, "install"));
        break;
      }
      case "deposed": {
        const cut = { lateMs: 0, muteAfterMs: 0, forMs: draw.between([1, 4]) * longestMs } as const;
        const asked = { pauseMs: 0, crashes: 0, pressMs: draw.between([10, 50]) } as const;
        faults.push({ atMs, kind: "strand", victim: "leader", ...cut, ...asked }, stall(atMs, "truncation"));
        break;
      }
      case "dead leader":
        faults.push(death(atMs));
    }
  }
  return faults.sort((one, other) => one.atMs - other.atMs);
}
