import { EventEmitter, once } from "node:events";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { clearInterval, setImmediate, setInterval } from "../../../timers.ts";
import { runClients } from "./clients.ts";
import { clockOf, isVirtual, wait } from "./clock.ts";
import type { Incident } from "./document.ts";
import { type Latencies, together } from "./latencies.ts";
import { lacksLeader } from "./leader.ts";
import { checkLoop } from "./loop-checks.ts";
import { pausesOn } from "./loop-pauses.ts";
import { type Span, startSpan } from "./meter.ts";
import { outcomeOf } from "./outcome.ts";
import { isMachineError, Tally } from "./tally.ts";

/** The outcomes of the calls in a period of time. */
export interface LoopPhase {
  /**
   * The latencies of the calls that succeeded, or for which the state machine threw. Empty if a timeout or a signal has
   * ended any call, since all percentiles would be too low.
   */
  readonly latencies: Latencies;
  /** The number of calls that failed, without those for which the state machine threw. */
  readonly failures: number;
  /** The error of the first call that failed, as text. */
  readonly failure: string | undefined;
  /** The number of calls for which the state machine threw. Such a command was committed. */
  readonly threw: number;
  /** The error of the first of those, as text. */
  readonly firstThrown: string | undefined;
}

/** What a loop has measured. The `run` of `benchmark` can return it. */
export interface LoopRun extends LoopPhase {
  /**
   * The columns of a table, by name: "p50 ms", "p90 ms", "p99 ms", "max ms" and "failed". In real time also "calls/s",
   * and "CPU µs a call" for all threads of this process. "threw" is there if the state machine threw. A figure that could
   * not be measured is left out.
   */
  readonly figures: Readonly<Record<string, number>>;
  /** Whether the loop ran on the clock of a simulated cluster. */
  readonly isVirtual: boolean;
  /** How long the measurement took, and what the process used meanwhile. */
  readonly span: Span;
  /** The number of calls that succeeded during the measurement. NaN if any timed out, since it may yet be applied. */
  readonly done: number;
  /** Like `done`, with the calls for which the state machine threw. It gives the rate. */
  readonly applied: number;
  /**
   * Has "timeouts" if a timeout or a signal has ended calls, or "no leader" if they found none. Otherwise it has
   * "overloaded" if calls were refused or were due faster than they completed, unless one stall explains that.
   * Such a "stall" is an incident only without `during`.
   */
  readonly incidents: readonly Incident[];
  /** By how much `counter` grew during the measurement; NaN without one. */
  readonly counted: number;
}

/** The options of both loops. With a simulated cluster all times are virtual. */
export interface LoopOptions {
  /**
   * For how many seconds the loop runs before it is measured. Default 1. V8 optimizes a cluster's code during its first
   * seconds, so the highest rate needs about 8.
   */
  readonly warmUp?: number | undefined;
  /**
   * For how many seconds the loop is measured after that, at least. Default 2. If by then there is neither an answer nor
   * a leader, the loop only waits for the calls that it has made.
   */
  readonly seconds?: number | undefined;
  /**
   * Runs while the loop is measured, for example to inject a fault. The measurement then lasts until this resolves, and
   * `seconds` is ignored. In an open loop each call to `nextPhase` starts a phase that is measured separately.
   */
  readonly during?: ((nextPhase: () => void) => Promise<unknown>) | undefined;
  /** Ends the loop, which rejects with the signal's reason once its calls have settled. */
  readonly signal?: AbortSignal | undefined;
  /** Reads a counter, such as that of messages, before and after the measurement. See {@link LoopRun.counted}. */
  readonly counter?: (() => Promise<number> | number) | undefined;
}

/** Options of {@link closedLoop}. */
export interface ClosedLoopOptions extends LoopOptions {
  /** The number of clients, each of which makes one call at a time. */
  readonly outstanding: number;
}

/** Options of {@link openLoop}. */
export interface OpenLoopOptions extends LoopOptions {
  /** The number of calls a second. */
  readonly rate: number;
}

export type LoopTimes = Readonly<Record<"warmUp" | "seconds", number>>;

export interface ClosedLoop extends LoopTimes {
  readonly outstanding: number;
}

const DEFAULT_TIMES: LoopTimes = { warmUp: 1, seconds: 2 };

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
 *
 * @param cluster the cluster or app that is called. A simulated cluster's clock is used, and otherwise real time, as it
 * is with undefined.
 * @param call makes one call. `count` numbers all calls from 0, and `client` the clients. If it throws or rejects, that
 * counts as a failure and the client waits for 10 ms, unless the state machine threw. The loop waits for every call.
 * @throws RaftError `ERR_INVALID_OPTION`; whatever `during` or `counter` throws; the reason of `signal`.
 */
export async function closedLoop(
  cluster: object | undefined,
  call: (count: number, client: number) => unknown,
  options: ClosedLoopOptions,
): Promise<LoopRun> {
  checkLoop("closedLoop", cluster, call, options);
  const clock = clockOf(cluster);
  using pauses = pausesOn(clock);
  let isOver = false;
  const loop: RunningLoop = { clock, tally: new Tally(), events: new EventEmitter() };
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
    now: clock.now,
    pause: pauses.pause,
    isOver: () => isOver,
    onDone(ms, client) {
      loop.tally.succeed(ms);
      arrive(client);
    },
    async onFailure(error, client, ms) {
      loop.tally.reject(error, ms);
      arrive(client);
      if (!isMachineError(error)) await sleep(clock, BACKOFF_MS);
    },
  });
  const { completed, ...run } = await warmUp(clock, options)
    .then(() => measureIfLed(cluster, options, loop))
    .finally(() => {
      isOver = true;
      return clients;
    });
  return withFigures({ ...run, ...outcomeOf(completed, [completed]) });
}

/**
 * The maximum number of calls that an open loop makes per event loop iteration. After a stall many calls are due, and
 * making them all at once would cause another stall, with even more calls due after it.
 */
const MAX_CALLS_PER_ITERATION = 1_000;

/**
 * How long an open loop waits for a result at which to begin or end its measurement, beyond the interval of its calls.
 * It keeps making calls meanwhile, and theirs may be a long timeout. This is the default timeout of a call.
 */
const MAX_BOUNDARY_MS = 5_000;

/** A virtual timer fires exactly when a call is due, but for a rounding error. */
const TOLERANCE_MS = 1e-6;

/** What an open loop measured, including its own lag. */
export interface OpenLoopRun extends LoopRun {
  /** The time from when each call was due until it was made. It is included in the latencies. */
  readonly lateness: Latencies;
  /** The number of calls still in flight when the measurement ended. The loop waited for them afterwards. */
  readonly unanswered: number;
  /** The figures of each phase. There is one phase, unless `during` started more. */
  readonly phases: readonly (LoopPhase & Pick<OpenLoopRun, "lateness">)[];
}

/**
 * Measures how long users wait, by making calls at a fixed rate whether or not earlier ones have completed. Latency is
 * measured from when a call was due, so a stall counts in full (no coordinated omission).
 *
 * In real time the loop makes the calls that are due once a millisecond, which adds half a millisecond on average.
 *
 * @param cluster the cluster or app that is called. A simulated cluster's clock is used, and otherwise real time, as it
 * is with undefined.
 * @param call makes one call. `count` numbers the calls from 0, and each is due `count / rate` seconds after the start.
 * If it throws or rejects, that counts as a failure, unless the state machine threw. The loop waits for every call.
 * @throws RaftError `ERR_INVALID_OPTION`; whatever `during` or `counter` throws; the reason of `signal`.
 */
export async function openLoop(
  cluster: object | undefined,
  call: (count: number) => unknown,
  options: OpenLoopOptions,
): Promise<OpenLoopRun> {
  checkLoop("openLoop", cluster, call, options);
  const clock = clockOf(cluster);
  // A call belongs to the phase in which it was due, however late it is made or completes.
  let phase = new Tally();
  const phases: Tally[] = [];
  const maxBoundaryMs = MAX_BOUNDARY_MS + 1_000 / options.rate;
  const loop: RunningLoop = { clock, tally: new Tally(), events: new EventEmitter(), maxBoundaryMs };
  let made = 0;
  const waiting = new Set<Promise<void>>();
  const begunAt = clock.now();
  let answeredAt = begunAt;
  const dueAt = (at: number) => begunAt + (at * 1_000) / options.rate;
  const makeDueCalls = (max: number) => {
    const now = clock.now() + TOLERANCE_MS;
    const end = made + max;
    loop.tally.stallMs = Math.max(loop.tally.stallMs, now - answeredAt);
    for (let due = dueAt(made); due <= now && made < end; due = dueAt(++made)) {
      const ownPhase = phase;
      ownPhase.lateness.record(clock.now() - due);
      const answered = attempt(call, made).then(
        () => {
          answeredAt = clock.now();
          ownPhase.succeed(answeredAt - due);
          loop.tally.answered++;
        },
        (error: unknown) => {
          if (isMachineError(error)) answeredAt = clock.now();
          for (const tally of [ownPhase, loop.tally]) tally.reject(error, clock.now() - due);
        },
      );
      waiting.add(answered);
      answered.finally(() => {
        waiting.delete(answered);
        loop.events.emit("boundary");
      });
    }
  };
  const stopTicks = startTicks(clock, options.rate, dueAt, () => makeDueCalls(MAX_CALLS_PER_ITERATION));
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
    await warmUp(clock, options);
    // No timer can make the calls of the first millisecond in time, so they always belong to the warm-up.
    if (isVirtual(clock) && dueAt(made) < begunAt + 1) await sleep(clock, 1);
    nextPhase();
    const period = waitOut(clock, options, nextPhase).then(() => {
      // The loop keeps running briefly. Calls that are due from now on belong to a phase that is not reported.
      beginPhase();
      return waiting.size;
    });
    const measuring = measureIfLed(cluster, { ...options, during: options.during && (() => period) }, loop);
    await Promise.allSettled([period, measuring]);
    stopTicks();
    const [unanswered, { completed, ...run }] = await Promise.all([period, measuring, Promise.all(waiting)]);
    // The signal may have ended the last calls.
    options.signal?.throwIfAborted();
    const lateness = together(phases.map((one) => one.lateness));
    const demand = { rate: options.rate, seconds: run.span.seconds, isScripted: options.during !== undefined };
    const outcome = outcomeOf(completed, phases, demand);
    return { ...withFigures({ ...run, ...outcome }), unanswered, phases, lateness };
  } finally {
    stopTicks();
    await Promise.all(waiting);
  }
}

/**
 * Calls `tick` once a millisecond, or in virtual time whenever a call is due. A timer takes at least a millisecond, so at
 * higher rates several virtual timers take turns.
 * @returns a function that ends the ticks.
 */
function startTicks(clock: Clock, rate: number, dueAt: (count: number) => number, tick: () => void): () => void {
  if (!isVirtual(clock)) {
    const timer = setInterval(tick, 1);
    return () => clearInterval(timer);
  }
  const timers = Math.ceil(rate / 1_000);
  const cancels: (() => void)[] = [];
  const setTimerFor = (count: number) => {
    cancels[count % timers] = clock.after(dueAt(count) - clock.now(), () => {
      tick();
      setTimerFor(count + timers);
    });
  };
  tick();
  for (let count = timers; count < 2 * timers; count++) setTimerFor(count);
  return () => {
    for (const cancel of cancels) cancel();
  };
}

/** Turns a call that throws into one that rejects. */
function attempt(call: (count: number) => unknown, count: number): Promise<unknown> {
  try {
    return Promise.resolve(call(count));
  } catch (error) {
    return Promise.reject(error);
  }
}

function withFigures(run: Omit<LoopRun, "figures">): LoopRun {
  const { span, applied, latencies, failures, threw } = run;
  const all = {
    ...latencies.percentiles(50, 90, 99, 100),
    // Steps cost no virtual time, so a rate would say nothing about any machine.
    "calls/s": run.isVirtual ? Number.NaN : applied / span.seconds,
    "CPU µs a call": (span.cpuSeconds * 1e6) / applied,
    failed: failures,
    ...(threw > 0 && { threw }),
  };
  return { ...run, figures: Object.fromEntries(Object.entries(all).filter(([, value]) => Number.isFinite(value))) };
}

interface RunningLoop {
  readonly clock: Clock;
  /** Counts calls as they complete. */
  tally: Tally;
  /** Emits "boundary" with each result after which a measurement may begin or end. */
  readonly events: EventEmitter;
  /** After how long a measurement begins or ends without such a result. Default: never. */
  readonly maxBoundaryMs?: number;
}

/**
 * Measures a running loop from one boundary to another. Results arrive in bursts, so a period that the clock alone
 * chose would count work that was done before it, or miss some of its own.
 */
async function measure(options: LoopOptions, loop: RunningLoop) {
  const { signal, counter = () => Number.NaN } = options;
  const { clock, events, maxBoundaryMs } = loop;
  const switchAtBoundary = async (next: Tally) => {
    const cancel = maxBoundaryMs === undefined ? undefined : clock.after(maxBoundaryMs, () => events.emit("boundary"));
    await once(events, "boundary", { signal }).finally(() => {
      cancel?.();
      signal?.throwIfAborted();
    });
    // The rest of the burst.
    await sleep(clock, 0);
    loop.tally = next;
  };
  const completed = new Tally();
  await switchAtBoundary(completed);
  const [counting, stop] = [counter(), startSpan(clock)];
  const [before] = await Promise.all([counting, waitOut(clock, options)]);
  await switchAtBoundary(new Tally());
  return { completed, isVirtual: isVirtual(clock), span: stop(), counted: (await counter()) - before };
}

/**
 * Like {@link measure}, but ends once `seconds` have passed if no call was answered and the cluster has no leader. Each
 * boundary would otherwise wait for calls to time out. A short run gets the default duration for its first election.
 */
async function measureIfLed(cluster: object | undefined, options: LoopOptions, loop: RunningLoop) {
  if (options.during !== undefined) return measure(options, loop);
  const { clock, tally: warmUpTally } = loop;
  const ending = new AbortController();
  const signal = AbortSignal.any([ending.signal, ...(options.signal ? [options.signal] : [])]);
  const stop = startSpan(clock);
  const cancel = clock.after(Math.max(options.seconds ?? 0, DEFAULT_TIMES.seconds) * 1_000, async () => {
    if (warmUpTally.answered + loop.tally.answered === 0 && (await lacksLeader(cluster, signal))) ending.abort();
  });
  try {
    return await measure({ ...options, signal }, loop);
  } catch (error) {
    if (!ending.signal.aborted) throw error;
    loop.tally.leaderless++;
    return { completed: loop.tally, isVirtual: isVirtual(clock), span: stop(), counted: Number.NaN };
  } finally {
    cancel();
    ending.abort();
  }
}

function warmUp(clock: Clock, options: LoopOptions): Promise<void> {
  return wait(clock, (options.warmUp ?? DEFAULT_TIMES.warmUp) * 1_000, options.signal);
}

async function waitOut(clock: Clock, options: LoopOptions, nextPhase = () => {}): Promise<void> {
  const { seconds = DEFAULT_TIMES.seconds, during, signal } = options;
  await (during === undefined ? wait(clock, seconds * 1_000, signal) : during(nextPhase));
}

/** How long a loop runs to measure the load generator's own cost. */
const OWN_COST_TIMES: LoopTimes = { warmUp: 0.2, seconds: 0.2 };

/**
 * The load generator's overhead in a closed loop, in microseconds of CPU time per call. It is measured with no-op calls
 * that complete in the next event loop iteration.
 */
export function closedLoopMicros(outstanding: number, signal: AbortSignal): Promise<number> {
  return ownMicros((call) => closedLoop(undefined, call, { outstanding, ...OWN_COST_TIMES, signal }));
}

/** Like {@link closedLoopMicros}, for the open loop. */
export function openLoopMicros(rate: number, signal: AbortSignal): Promise<number> {
  return ownMicros((call) => openLoop(undefined, call, { rate, ...OWN_COST_TIMES, signal }));
}

async function ownMicros(loop: (call: () => Promise<void>) => Promise<LoopRun>): Promise<number> {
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
