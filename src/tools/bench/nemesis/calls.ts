import { History, type Operation } from "../../testing/history.ts";
import { checkLinearizable } from "../../testing/linearizability/check.ts";
import { explain } from "../../testing/linearizability/explain.ts";
import { type KeyValueInput, keyValueModel } from "../../testing/linearizability/key-value.ts";
import type { Draw } from "../../testing/simulator/draw.ts";
import type { AnyCluster } from "../harness/any-cluster.ts";
import { Unmeasurable } from "../harness/bench.ts";
import { clockOf } from "../harness/clock.ts";
import type { Incident, TimelinePoint } from "../harness/document.ts";

const NANOS_PER_MS = 1e6;
/**
 * The calls a second on each key. With more, a read would follow a write more closely, but the check takes exponential
 * time in the number of calls on one key that a stall makes concurrent.
 */
const RATE_PER_KEY = 20;
/** The limit of the check for each key. Unlike a timeout, it gives the same verdict on every machine. */
const MAX_STEPS = 10_000_000;

/** A call that has ended. Times are readings of the cluster's clock. */
export interface EndedCall {
  readonly due: number;
  readonly end: number;
  readonly outcome: TimelinePoint["outcome"];
}

/** Records the calls of an open loop that begins now: reads and writes of random keys, each by a client of its own. */
export function recordCalls({ supervisor }: AnyCluster, rate: number, draw: Draw) {
  const clock = clockOf(supervisor);
  const begunAt = clock.now();
  const history = new History<KeyValueInput, unknown>(() => BigInt(Math.round(clock.now() * NANOS_PER_MS)));
  const keys = Math.ceil(rate / RATE_PER_KEY);
  return {
    history,
    call(count: number): Promise<unknown> {
      const key = `key${draw.integer(1, keys)}`;
      if (draw.chance(0.5)) {
        const get = { op: "get", key } as const;
        return history.record(count, get, () => supervisor.query(get));
      }
      // No value is written twice, so a read shows which write it has seen.
      const put = { op: "put", key, value: count } as const;
      return history.record(count, put, async () => void (await supervisor.propose(put)));
    },
    /** All calls in order, once the loop has ended. */
    ended: (): EndedCall[] =>
      history.operations.map(({ return: end = Number.NaN, outcome }, count) => ({
        due: begunAt + (count * 1_000) / rate,
        end: begunAt + end / NANOS_PER_MS,
        outcome,
      })),
  };
}

/**
 * @returns an incident if the check has reached its limit.
 * @throws Unmeasurable if the history is not linearizable, since the speed of wrong answers means nothing.
 */
export async function checkHistory(
  history: Iterable<Operation<KeyValueInput, unknown>>,
  seed: number,
  signal: AbortSignal,
): Promise<Incident[]> {
  const result = await checkLinearizable(history, keyValueModel, { maxSteps: MAX_STEPS, signal });
  if (result.verdict === "ok") return [];
  if (result.verdict === "illegal") {
    const first = result.violations.slice(0, 1).map((violation) => explain(violation, keyValueModel).trimEnd());
    throw new Unmeasurable(`the history of seed ${seed} is not linearizable.\n${first}`);
  }
  const detail = `too many calls of seed ${seed} overlap to decide whether its history is linearizable. Use a lower rate.`;
  return [{ kind: "undecided history", count: 1, detail }];
}
