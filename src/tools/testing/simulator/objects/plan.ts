import type { WorkOptions } from "../../../../services/object/tasks/work-options.ts";
import { Draw } from "../draw.ts";

/** The maximum number of concurrent apps. */
export const MAX_APPS = 4;
/**
 * The approximate maximum number of parts in the commit that creates the object, so that a large object opens in time.
 */
const MAX_INITIAL_PARTS = 16;

/** The seed-derived parameters of the apps that share an object. */
export interface ObjectPlan {
  /** Whether one app owns the object, as it does in a directory. */
  readonly isAlone: boolean;
  readonly apps: number;
  /** How many calls each app has in flight at most. */
  readonly callers: number;
  /** The mean time between two calls of a caller. */
  readonly gapMs: number;
  /** Larger commits are staged in parts. */
  readonly commandBytes: number;
  /** The share of calls that have a short timeout, or are aborted. */
  readonly impatient: number;
  /** The share of listed reads that are local. */
  readonly local: number;
  /** The probability that a method takes so long that its batch ends early. */
  readonly slow: number;
  /** The probability that a command or a reply is delayed between an app and a peer. */
  readonly late: number;
  /** The mean lifetime of an app; undefined if apps are not killed at random times. */
  readonly lifeMs: number | undefined;
  /** The probability that an app is killed just after it has sent a command. */
  readonly killOnCommand: number;
  /** The budget of each app's cache. */
  readonly cacheBytes: number;
  /** The share of calls that have an idempotency key. About half of them repeat an earlier call. */
  readonly keyed: number;
}

/** @param initialBytes the size of the commit that creates the object. */
export function drawObjectPlan(seed: number, initialBytes: number): ObjectPlan {
  const draw = new Draw(seed, "object plan");
  const isAlone = draw.chance(0.25);
  const apps = isAlone ? 1 : draw.integer(2, MAX_APPS);
  const callers = draw.integer(2, 4);
  const callsPerSecond = draw.pick([10, 30, 100]);
  return {
    isAlone,
    apps,
    callers,
    gapMs: (1_000 * apps * callers) / callsPerSecond,
    commandBytes: Math.max(draw.pick([320, 1 << 10, 512 << 10]), Math.ceil(initialBytes / MAX_INITIAL_PARTS) + 256),
    impatient: draw.pick([0, 0.05, 0.3]),
    local: draw.pick([0, 0.1, 0.5]),
    slow: draw.pick([0, 0, 0.3]),
    lifeMs: draw.chance(0.5) ? draw.between([1_000, 10_000]) : undefined,
    killOnCommand: draw.pick([0, 0.005, 0.03]),
    late: draw.pick([0, 0.02, 0.1]),
    cacheBytes: draw.pick([0, 20_000, Number.POSITIVE_INFINITY]),
    keyed: draw.pick([0, 0.1, 0.5]),
  };
}

/** The seed-derived parameters of each app's workers. */
export interface TaskPlan {
  /** How many workers an app has for each queue. */
  readonly workers: number;
  readonly settings: Record<Exclude<keyof WorkOptions, "rate">, number>;
  /** The longest time that a handler takes, unless it hangs. */
  readonly workMs: number;
  /** The relative weights of a handler's behaviours. One that kills terminates its app. */
  readonly fates: Readonly<Record<"works" | "fails" | "hangs" | "kills", number>>;
  /** The mean time between two faults of a worker. */
  readonly calmMs: number;
  /** The share of those faults that stop it. The others freeze it for up to three leases. */
  readonly stops: number;
}

/** @param electionMs the longest election timeout. Leases are longer, so that a healthy cluster renews them in time. */
export function drawTaskPlan(seed: number, electionMs: number): TaskPlan {
  const draw = new Draw(seed, "task plan");
  const leaseMs = Math.ceil(electionMs * draw.pick([1, 2, 4]));
  const timeoutMs = Math.ceil(leaseMs * draw.pick([0.5, 2, 5]));
  return {
    workers: draw.integer(1, 2),
    settings: { concurrency: draw.pick([1, 3, 10]), leaseMs, timeoutMs, stopMs: draw.pick([0, 50, 1_000]) },
    workMs: draw.pick([5, leaseMs / 2, 2 * leaseMs]),
    fates: { works: 100, fails: draw.pick([0, 10, 60]), hangs: draw.pick([0, 3, 15]), kills: draw.pick([0, 0, 2]) },
    calmMs: draw.pick([1_000, 4_000, 60_000]),
    stops: draw.pick([0, 0.5, 1]),
  };
}
