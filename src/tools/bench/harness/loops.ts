import { EventEmitter, once } from "node:events";
import { sum } from "../../../base/quantiles.ts";
import { clearInterval, delay, nextIteration, performance, setImmediate, setInterval } from "../../../timers.ts";
import { type MakeCall, runClients } from "./clients.ts";
import type { Incident } from "./document.ts";
import { OVERLOADED } from "./incidents.ts";
import { together } from "./latencies.ts";
import { type Span, startSpan } from "./meter.ts";
import { isMachineError, Tally } from "./tally.ts";

export interface LoopRun extends Readonly<Pick<Tally, "latencies" | "failures" | "failure">> {
  readonly span: Span;
  /** The number of calls that succeeded during the measurement. NaN if any timed out. */
  readonly done: number;
  /** Like `done`, with the calls for which the state machine threw. */
  readonly applied: number;
  readonly incidents: readonly Incident[];
  /** By how much `counter` grew during the measurement; NaN without one. */
  readonly counted: number;
}

export interface LoopTimes {
  /** How long the loop runs before it is measured: V8 optimizes a cluster's code during its first seconds. */
  readonly warmUpSeconds: number;
  /** How long the loop is measured after that, at least. */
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

/**
 * Measures throughput with `outstanding` clients, each making one call at a time.
 *
 * Latency is measured from the call, and only calls that complete during the measurement count. A waiting client makes
 * no further calls, so a stall shows up as just one slow call per client. Use an open loop to see how long users would
 * wait.
 *
 * The measurement consists of whole laps. A lap ends when every client has completed a call in it, so a stall is never
 * cut short, and the first calls, which meet an empty queue, are never measured.
 */
export async function closedLoop(call: MakeCall, options: LoopOptions & ClosedLoop): Promise<LoopRun> {
  let isOver = false;
  const loop: RunningLoop = { tally: new Tally(), events: new EventEmitter() };
  const laps = new Uint32Array(options.outstanding);
  let [lap, arrived] = [1, 0];
  const arrive = (client: number) => {
    if (laps[client] === lap) return;
    laps[client] = lap;
    if (++arrived % laps.length > 0) return;
    lap++;
    loop.events.emit("boundary");
  };
  const clients = runClients(call, {
    outstanding: options.outstanding,
    now: performance.now,
    isOver: () => isOver,
    onDone(ms, client) {
      loop.tally.succeed(ms);
      arrive(client);
    },
    async onFailure(error, client) {
      loop.tally.fail(error);
      arrive(client);
      if (!isMachineError(error)) await delay(BACKOFF_MS);
    },
  });
  try {
    await delay(options.warmUpSeconds * 1_000, undefined, { signal: options.signal });
    const { completed, ...run } = await measure(options, loop);
    return { ...run, ...outcomeOf(completed, [completed], "Use fewer clients.") };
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
  const loop: RunningLoop = { tally: new Tally(), events: new EventEmitter() };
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
          ownPhase.succeed(performance.now() - due);
          loop.tally.done++;
        },
        (error: unknown) => {
          ownPhase.fail(error);
          loop.tally.fail(error);
        },
      );
      waiting.add(answered);
      answered.finally(() => {
        waiting.delete(answered);
        loop.events.emit("boundary");
      });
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
    await delay(options.warmUpSeconds * 1_000, undefined, { signal: options.signal });
    nextPhase();
    const period = waitOut(options, nextPhase).then(() => {
      // The loop keeps running briefly. Calls that are due from now on belong to a phase that is not reported.
      beginPhase();
      return waiting.size;
    });
    const measuring = measure({ ...options, during: options.during && (() => period) }, loop);
    await Promise.allSettled([period, measuring]);
    clearInterval(timer);
    const [unanswered, { completed, ...run }] = await Promise.all([period, measuring, Promise.all(waiting)]);
    const lateness = together(phases.map((one) => one.lateness));
    const outcome = outcomeOf(completed, phases, "Use a lower rate.", options.rate * run.span.seconds);
    return { ...run, ...outcome, unanswered, phases, lateness };
  } finally {
    clearInterval(timer);
    await Promise.all(waiting);
  }
}

/** An open loop is overloaded if it completes less than this share of the calls that were due. */
const MIN_COMPLETED = 0.9;

/**
 * @param completed the calls that completed during the measurement, which give the rate.
 * @param phases the calls that give the latencies.
 * @param due how many calls an open loop had to complete.
 */
function outcomeOf(completed: Tally, phases: readonly Tally[], advice: string, due = 0) {
  // A command that has timed out may still be applied, so the work that was done is unknown.
  const isUnknown = [completed, ...phases].some(({ timeouts }) => timeouts > 0);
  const isBehind = completed.done + completed.failures < Math.floor(MIN_COMPLETED * due);
  const overload = [
    isUnknown && "calls timed out, so the rate, the latencies and the CPU time a call of such a run are left out",
    phases.some(({ refused }) => refused > 0) && "calls were refused, so the figures are those of the others",
    isBehind && "calls were due faster than they completed, so the latencies depend on the length of the run",
  ].find(Boolean);
  const done = isUnknown ? Number.NaN : completed.done;
  return {
    done,
    applied: done + completed.thrown,
    latencies: together(isUnknown ? [] : phases.map(({ latencies }) => latencies)),
    failures: sum(phases.map(({ failures }) => failures)),
    failure: phases.find(({ failure }) => failure !== undefined)?.failure,
    incidents: overload ? [{ kind: OVERLOADED, count: 1, detail: `${overload}. ${advice}` }] : [],
  };
}

interface RunningLoop {
  /** Counts calls as they complete. */
  tally: Tally;
  /** Emits "boundary" with each result after which a measurement may begin or end. */
  readonly events: EventEmitter;
}

/**
 * Measures a running loop from one boundary to another. Results arrive in bursts, so a period that the clock alone
 * chose would count work that was done before it, or miss some of its own.
 */
async function measure(options: LoopOptions, loop: RunningLoop) {
  const { signal, counter = () => Number.NaN } = options;
  const switchAtBoundary = async (next: Tally) => {
    await once(loop.events, "boundary", { signal });
    // The rest of the burst.
    await nextIteration();
    loop.tally = next;
  };
  const completed = new Tally();
  await switchAtBoundary(completed);
  const [counting, stop] = [counter(), startSpan()];
  const [before] = await Promise.all([counting, waitOut(options)]);
  await switchAtBoundary(new Tally());
  return { completed, span: stop(), counted: (await counter()) - before };
}

function waitOut({ seconds, during, signal }: LoopOptions, nextPhase = () => {}): Promise<unknown> {
  return during === undefined ? delay(seconds * 1_000, undefined, { signal }) : during(nextPhase);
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
