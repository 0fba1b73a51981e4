import { RaftError } from "../../../base/errors.ts";
import { clearInterval, delay, setInterval } from "../../../timers.ts";
import { sum } from "../../quantiles.ts";
import { type MakeCall, runClients } from "./clients.ts";
import { Latencies, together } from "./latencies.ts";
import { type Span, startSpan } from "./meter.ts";

/** The outcomes of the calls in a period of time. */
class Tally {
  readonly latencies = new Latencies();
  /** An open loop's own lag: the time from when a call was due until it was made. It is included in the latencies. */
  readonly lateness = new Latencies();
  failures = 0;
  /** The error of the first call that failed. */
  failure: string | undefined;

  fail(error: unknown): void {
    this.failures++;
    this.failure ??= String(error);
  }
}

export interface LoopRun extends Readonly<Pick<Tally, "latencies" | "failures" | "failure">> {
  readonly span: Span;
  /** The number of calls that succeeded during the measurement. */
  readonly done: number;
  /** By how much `counter` grew during the measurement; NaN without one. */
  readonly counted: number;
}

export interface LoopTimes {
  /** How long the loop runs before it is measured: V8 optimizes a cluster's code during its first seconds. */
  readonly warmUpSeconds: number;
  /** How long the loop is measured after that. */
  readonly seconds: number;
}

export interface ClosedLoop extends LoopTimes {
  readonly outstanding: number;
}

interface LoopOptions extends LoopTimes {
  /**
   * Runs while the loop is measured. The measurement then lasts until this resolves, and `seconds` is ignored. In an
   * open loop each call to `nextPhase` starts a phase that is measured separately.
   */
  readonly during?: ((nextPhase: () => void) => Promise<unknown>) | undefined;
  readonly signal?: AbortSignal;
  /** Read before and after the measurement. */
  readonly counter?: () => Promise<number> | number;
}

/** How long a client backs off after a failed call, so that a flood of calls does not slow down an election. */
const BACKOFF_MS = 10;

/** Whether a call has failed because the state machine threw. The cluster is healthy then. */
export function isMachineError(error: unknown): boolean {
  return error instanceof RaftError && error.code === "ERR_MACHINE_THREW";
}

/**
 * Measures throughput with `outstanding` clients, each making one call at a time.
 *
 * Latency is measured from the call, and only calls that complete during the measurement count. A waiting client makes
 * no further calls, so a stall shows up as just one slow call per client. Use an open loop to see how long users would
 * wait.
 */
export async function closedLoop(call: MakeCall, options: LoopOptions & ClosedLoop): Promise<LoopRun> {
  let isOver = false;
  let tally = new Tally();
  const clients = runClients(call, {
    outstanding: options.outstanding,
    isOver: () => isOver,
    onDone: (ms) => tally.latencies.record(ms),
    async onFailure(error) {
      tally.fail(error);
      if (!isMachineError(error)) await delay(BACKOFF_MS);
    },
  });
  const [measured, afterwards] = [new Tally(), new Tally()];
  try {
    const run = await measure(options, {
      begin: () => {
        tally = measured;
      },
      isEmpty: () => measured.latencies.count + measured.failures === 0,
      end: () => {
        tally = afterwards;
      },
    });
    return { ...run, ...measured, done: measured.latencies.count };
  } finally {
    isOver = true;
    await clients;
  }
}

/**
 * The maximum number of calls that an open loop makes per event loop iteration. After a stall many calls are due, and
 * making them all at once would cause another stall, with even more calls due after it.
 */
const MAX_CALLS_PER_ITERATION = 1_000;

/** What an open loop measured, including its own lag. */
export interface OpenLoopRun extends LoopRun, Pick<Tally, "lateness"> {
  /** The number of calls still in flight when the measurement ended. The loop waited for them afterwards. */
  readonly unanswered: number;
  /** The figures of each phase. There is one phase, unless `during` started more. */
  readonly phases: readonly Tally[];
}

/**
 * Measures how long users wait, by making calls at a fixed rate whether or not earlier ones have completed. Latency is
 * measured from when a call was due, so a stall counts in full (no coordinated omission).
 */
export async function openLoop(call: MakeCall, options: LoopOptions & { readonly rate: number }): Promise<OpenLoopRun> {
  // A call belongs to the phase in which it was due, however late it is made or completes.
  let phase = new Tally();
  const phases: Tally[] = [];
  let [answers, done] = [0, 0];
  let made = 0;
  const waiting = new Set<Promise<void>>();
  const begunAt = performance.now();
  const dueAt = (at: number) => begunAt + (at * 1_000) / options.rate;
  const makeDueCalls = (max: number) => {
    const now = performance.now();
    const end = made + max;
    for (let due = dueAt(made); due <= now && made < end; due = dueAt(++made)) {
      const ownPhase = phase;
      ownPhase.lateness.record(performance.now() - due);
      const answered = call(0, made).then(
        () => {
          ownPhase.latencies.record(performance.now() - due);
          answers++;
        },
        (error: unknown) => ownPhase.fail(error),
      );
      waiting.add(answered);
      answered.finally(() => waiting.delete(answered));
    }
  };
  const timer = setInterval(() => makeDueCalls(MAX_CALLS_PER_ITERATION), 1);
  /** First makes all calls that are due, so that they count towards the phase that is ending. */
  const beginPhase = () => {
    makeDueCalls(Number.POSITIVE_INFINITY);
    phase = new Tally();
  };
  const nextPhase = () => {
    beginPhase();
    phases.push(phase);
  };
  try {
    const run = await measure(options, {
      begin() {
        nextPhase();
        answers = 0;
      },
      nextPhase,
      end() {
        // The loop keeps running briefly. Calls that are due from now on belong to a phase that is not reported.
        beginPhase();
        done = answers;
      },
    });
    clearInterval(timer);
    const unanswered = waiting.size;
    await Promise.all(waiting);
    return { ...run, done, unanswered, phases, ...total(phases) };
  } finally {
    clearInterval(timer);
    await Promise.all(waiting);
  }
}

function total(phases: readonly Tally[]) {
  return {
    latencies: together(phases.map(({ latencies }) => latencies)),
    lateness: together(phases.map(({ lateness }) => lateness)),
    failures: sum(phases.map(({ failures }) => failures)),
    failure: phases.find(({ failure }) => failure !== undefined)?.failure,
  };
}

/** A running loop, which is notified when its measurement begins and ends. */
interface RunningLoop {
  begin(): void;
  nextPhase?(): void;
  /** Whether no call has completed yet. If so the measurement is extended, since there would be no figures. */
  isEmpty?(): boolean;
  end(): void;
}

/** Waits out the warm-up, then measures a running loop. */
async function measure(
  { seconds, warmUpSeconds, during, signal, counter = () => Number.NaN }: LoopOptions,
  { begin, nextPhase = () => {}, isEmpty, end }: RunningLoop,
): Promise<Pick<LoopRun, "span" | "counted">> {
  await delay(warmUpSeconds * 1_000, undefined, { signal });
  const before = await counter();
  begin();
  const stop = startSpan();
  await (during === undefined ? delay(seconds * 1_000, undefined, { signal }) : during(nextPhase));
  while (isEmpty?.()) await delay(1, undefined, { signal });
  const span = stop();
  end();
  return { span, counted: (await counter()) - before };
}

/** How long a loop runs to measure the load generator's own cost. */
const OWN_COST_TIMES: LoopTimes = { warmUpSeconds: 0.2, seconds: 0.2 };

/**
 * The load generator's overhead in a closed loop, in microseconds of CPU time per call. It is measured with no-op calls
 * that complete in the next event loop iteration.
 */
export function closedLoopMicros(outstanding: number, signal: AbortSignal): Promise<number> {
  return ownMicros((call) => closedLoop(call, { outstanding, ...OWN_COST_TIMES, signal }));
}

/** Like {@link closedLoopMicros}, for the open loop. */
export function openLoopMicros(rate: number, signal: AbortSignal): Promise<number> {
  return ownMicros((call) => openLoop(call, { rate, ...OWN_COST_TIMES, signal }));
}

async function ownMicros(loop: (call: MakeCall) => Promise<LoopRun>): Promise<number> {
  let waiting: (() => void)[] = [];
  const answer = () => {
    const answered = waiting;
    waiting = [];
    for (const resolve of answered) resolve();
  };
  const call = () =>
    new Promise<void>((resolve) => {
      if (waiting.length === 0) setImmediate(answer);
      waiting.push(resolve);
    });
  const { span, done } = await loop(call);
  return ((Number.isNaN(span.clientCpuSeconds) ? span.cpuSeconds : span.clientCpuSeconds) * 1e6) / Math.max(1, done);
}
