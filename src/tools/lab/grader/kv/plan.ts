import type { Random } from "../../../../base/random.ts";
import { removeChunks } from "../../../testing/remove-chunks.ts";
import type { Input } from "./operation.ts";

/** The lab's `maxraftstate`. */
export const MAX_RAFT_STATE = 1_000;

const FAULTS = ["crash", "restart", "restartAll", "campaign", "stall", "isolate", "comeback"] as const;

type Action =
  /** A clerk that is busy does it next. */
  | { readonly kind: "operation"; readonly clerk: number; readonly input: Input }
  /** "follower" stands for the one with the most up-to-date log. */
  | { readonly kind: "elect"; readonly peer: number | "follower"; readonly among: "majority" | "side" }
  /** "leader" stands for the latest one. To crash a peer that is down starts it. In a comeback, the previous leader is elected again. */
  | { readonly kind: (typeof FAULTS)[number]; readonly peer: number | "leader" }
  /** Starts and connects all peers, and elects a leader if there is none. */
  | { readonly kind: "heal" };

/** One that does not apply does nothing, so any list of steps is a legal run. */
export type Step = Action & {
  /** The time until the next step. */
  readonly pauseMs: number;
  /** Seeds the delays and losses until then. With 0 there are none. */
  readonly noise: number;
};

/** A run of a search, as plain data. Peer 0 leads at first. */
export interface Plan {
  readonly peers: number;
  readonly maxRaftState: number | undefined;
  /** The scale of pauses and delays. A service's timeouts may be far above or below it. */
  readonly gapMs: number;
  /** The probability that a message is lost. */
  readonly loss: number;
  /** The probability that a call does not reach a deposed leader, so that its clerk soon finds the new one. */
  readonly avoidance?: number;
  readonly steps: readonly Step[];
  /** A peer that stays down after the steps, until the clerks' operations have ended. */
  readonly down?: number | undefined;
  /** Replaces the steps with many operations of one clerk on one key, for the lab's limits on speed and size. */
  readonly steady?: "mixed" | "gets" | undefined;
  /** Replaces the steps with a long time in which nothing can be committed, and no operation may end. */
  readonly outage?: "all servers were down" | "no server was the leader" | "the leader was cut off";
}

/** A clerk may count only one kind of failure: lost calls, refusals, or a handler's timeouts. So each has its outage. */
export const OUTAGES = (["all servers were down", "no server was the leader", "the leader was cut off"] as const).map(
  (outage): Plan => ({ peers: 3, maxRaftState: undefined, gapMs: 100, loss: 0, steps: [], outage }),
);

/** The runs without faults, by their number. */
const STEADY: Readonly<Record<number, Plan["steady"]>> = { 20: "mixed", 21: "gets" };

/**
 * From this run on, all writes append the same value, which a service must not take for retries. These runs come last, since
 * only distinct values show which write went wrong.
 */
const FIRST_REPEATING = 470;

/** Draws a run. Each has only some kinds of fault, so that these are frequent enough to combine (swarm testing). */
export function drawPlan(random: Random, attempt: number, takesSnapshots: boolean): Plan {
  const below = (limit: number) => Math.floor(random() * limit);
  const pick = <Item>(items: readonly Item[]) => items[below(items.length)] as Item;
  const steady = STEADY[attempt];
  if (steady !== undefined) {
    return {
      peers: 3,
      maxRaftState: takesSnapshots ? MAX_RAFT_STATE : undefined,
      gapMs: 100,
      loss: 0,
      steps: [],
      steady,
    };
  }
  const peers = pick([3, 3, 3, 5]);
  const gapMs = pick([10, 40, 150, 500]);
  const clerks = pick([1, 2, 3, 5]);
  const keys = pick([["a"], ["a"], ["a", "b"]]);
  const ops = pick([
    ["get", "get", "append", "append", "append", "put"],
    ["get", "append", "append"],
    ["get", "put"],
  ] as const);
  const kinds = [
    ...FAULTS.filter((kind) => random() < (kind === "restartAll" ? 0.2 : 0.5)),
    "elect",
    "elect",
    "heal",
  ] as const;
  const operationShare = pick([0.5, 0.7]);
  const takeoverShare = pick([0, 0.15]);
  let operations = 0;

  function drawOperation(): Action {
    const repeats = attempt >= FIRST_REPEATING;
    const [op, key] = [pick(repeats ? (["get", "append"] as const) : ops), pick(keys)];
    const value = repeats ? "x;" : `x${++operations};`;
    return { kind: "operation", clerk: 1 + below(clerks), input: op === "get" ? { op, key } : { op, key, value } };
  }
  function drawFault(): Action {
    const [kind, peer] = [pick(kinds), below(peers)];
    if (kind === "heal") return { kind };
    if (kind === "elect") return { kind, peer, among: random() < 0.7 ? "side" : "majority" };
    return { kind, peer: random() < 0.5 ? "leader" : peer };
  }
  /** Other commands take the indexes of a leader that is cut off, and it learns of them while its handlers still wait. */
  function drawTakeover(): Action[] {
    const some = () => Array.from({ length: 1 + below(3) }, drawOperation);
    const election = { kind: "elect", peer: "follower", among: "side" } as const;
    const end = pick<Action>([{ kind: "heal" }, { kind: "comeback", peer: "leader" }]);
    return [
      { kind: "heal" },
      { kind: "isolate", peer: "leader" },
      ...some(),
      election,
      ...some(),
      end,
      drawOperation(),
    ];
  }
  const steps: Step[] = [];
  const add = (action: Action, scale: number) =>
    steps.push({ ...action, pauseMs: Math.ceil(random() * gapMs * scale), noise: 1 + below(2 ** 31) });
  for (const length = 20 + below(50); steps.length < length;) {
    if (random() < takeoverShare) for (const action of drawTakeover()) add(action, 0.6);
    else add(random() < operationShare ? drawOperation() : drawFault(), pick([0, 0.1, 1, 2]));
  }
  const maxRaftState = takesSnapshots ? pick([1, 300, MAX_RAFT_STATE]) : undefined;
  return {
    peers,
    maxRaftState,
    gapMs,
    loss: pick([0, 0.1, 0.3]),
    avoidance: pick([0, 0.7]),
    steps,
    down: random() < 0.3 ? below(peers) : undefined,
  };
}

/** Offers simpler plans, for as long as `fails` accepts any. */
export async function shrinkPlan(plan: Plan, fails: (plan: Plan) => Promise<boolean>): Promise<void> {
  let best = plan;
  const attempt = async (change: Partial<Plan>) => {
    const candidate = { ...best, ...change };
    if (await fails(candidate)) best = candidate;
    return best === candidate;
  };
  for (let before: Plan | undefined; before !== best;) {
    before = best;
    if (best.down !== undefined) await attempt({ down: undefined });
    else if (best.peers > 3) await attempt({ peers: 3, steps: best.steps.map(amongThree) });
    if (best.steps.some(({ noise }) => noise !== 0))
      await attempt({ steps: best.steps.map((step) => ({ ...step, noise: 0 })) });
    await removeChunks(best.steps, async (steps) => ((await attempt({ steps })) ? steps : undefined));
    for (const [at, step] of best.steps.entries()) {
      if (step.noise !== 0) await attempt({ steps: best.steps.with(at, { ...step, noise: 0 }) });
    }
  }
}

function amongThree(step: Step): Step {
  return "peer" in step && typeof step.peer === "number" ? { ...step, peer: step.peer % 3 } : step;
}
