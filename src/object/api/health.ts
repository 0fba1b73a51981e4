import type { RaftError } from "../../base/errors.ts";
import { invalidOption } from "../../base/invalid-option.ts";
import { strictOptions } from "../../base/option-names.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { DEFAULT_OPTIONS } from "../../client/call.ts";
import { late } from "../../client/call-errors.ts";
import { SINGLETON } from "../common/object-names.ts";
import type { RunningConsumer } from "../events/consumer.ts";
import { readConsumers } from "../events/consumer-info.ts";
import { gated } from "../executor/archive-gate.ts";
import { ask, fetchBacklog } from "../executor/store-reads.ts";
import { callBuiltin } from "../executor/stubs.ts";
import { clusterProblems } from "../health/cluster-problems.ts";
import { ConsumerWatch } from "../health/consumer-watch.ts";
import { findOutages, type Outage, SERIES_MS } from "../health/outages.ts";
import { type Health, type HealthOptions, type HealthProblem, warning } from "../health/report.ts";
import { type ExplainedOutage, workProblems } from "../health/work-problems.ts";
import type { HandleTarget } from "../serving/forwarder.ts";
import type { Served } from "../serving/serve.ts";
import { HOUR_MS, MINUTE_MS, type Resolution, stepAt } from "../store/activity/format.ts";
import { HEAD } from "../store/protocol.ts";
import { frequentError } from "./frequent-error.ts";
import { Migration } from "./migration.ts";

const HEALTH = strictOptions<HealthOptions>("health: ", { overdueMs: true, timeoutMs: true });
const OVERDUE_MS = 600_000;
/** A request that times out names its cause. This is how long its rejection may take. */
const GRACE_MS = 250;
/** A call that waits this long behind others is a warning. An orchestrator may wait for only a second. */
const BUSY_MS = 750;
const BUSY: Findings = {
  problems: [
    warning(
      "busy",
      "The app is busy, and calls wait behind others",
      "It makes progress, so do not restart it. If this lasts, make fewer calls at once, or look for a slow method in the activity.",
    ),
  ],
};
/** For how many outages the most frequent error is looked up. */
const MAX_EXPLAINED = 10;

interface Limits {
  readonly overdueMs: number;
  readonly timeoutMs: number;
}

/** What one check has found. */
type Findings = Partial<Omit<Health, "status">>;

/** Implements `health`. Its checks run concurrently and write nothing, and one that fails does not hide the others. */
export class HealthCheck {
  readonly #served: HandleTarget;
  readonly #consumers = new ConsumerWatch();

  constructor(served: HandleTarget) {
    this.#served = served;
  }

  /** @throws RaftError `ERR_INVALID_OPTION` */
  async run(options: HealthOptions): Promise<Health> {
    const limits = parseLimits(options);
    const check = (run: (served: Served, limits: Limits) => Promise<Findings>) => this.#inTime(run, limits);
    const unchecked = (part: string) => (): Findings => ({ unseen: [`${part} could not be checked.`] });
    const all = await Promise.all([
      check(checkCalls).catch((error): Findings => ({ problems: [failureOf(error)] })),
      check(checkCluster).catch(unchecked("The peers, their disks and the archive")),
      check(checkWork).catch(unchecked("The tasks and timers")),
      check((served) => this.#checkConsumers(served, limits)).catch(unchecked("The consumers")),
      check(checkMigrations).catch(unchecked("The migrations")),
    ]);
    const problems = all.flatMap((findings) => findings.problems ?? []);
    const unseen = all.flatMap((findings) => findings.unseen ?? []);
    const [, { archiveLagMs }] = all;
    return {
      status: problems[0]?.status ?? "ok",
      problems,
      unseen,
      ...(archiveLagMs !== undefined && { archiveLagMs }),
    };
  }

  /** Runs a check on the objects that serve this handle now. It ends in time even if a thread or a disk hangs. */
  async #inTime(run: (served: Served, limits: Limits) => Promise<Findings>, limits: Limits): Promise<Findings> {
    const { timeoutMs } = limits;
    const own = this.#served;
    const running = own.forwarder?.repeatable({ timeoutMs }, (served) => run(served, limits)) ?? run(own, limits);
    const findings = await withTimeout(running, timeoutMs + GRACE_MS);
    if (findings === undefined) throw late("ERR_TIMEOUT", "no answer", timeoutMs, own.backend.session.stallCause);
    return findings;
  }

  async #checkConsumers({ session, backend, isAlone }: Served, { overdueMs, timeoutMs }: Limits): Promise<Findings> {
    const { handlers } = this.#served.forwarder ?? this.#served;
    const consumers = (await readConsumers(session, { timeoutMs })).map((stored) => {
      const running = handlers.get(`consumer ${stored.name}`) as RunningConsumer<unknown> | undefined;
      return { ...stored, failures: running?.failures };
    });
    return this.#consumers.check(consumers, isAlone(), backend.clock.wall(), overdueMs);
  }
}

function parseLimits(options: HealthOptions): Limits {
  HEALTH.check(options);
  const { overdueMs = OVERDUE_MS, timeoutMs = DEFAULT_OPTIONS.timeoutMs } = options;
  for (const [name, value] of Object.entries({ overdueMs, timeoutMs })) {
    if (!(typeof value === "number" && value >= 0))
      throw invalidOption(name, "a number of milliseconds, 0 or more", value);
  }
  return { overdueMs, timeoutMs };
}

/** Uses all that a call needs: the executor, a majority of the peers and, with `wait: "all"`, the archive. */
async function checkCalls(served: Served, { timeoutMs }: Limits): Promise<Findings> {
  const { session, backend } = served;
  const [findings] = await Promise.all([
    checkExecutor(served, timeoutMs),
    gated(session, { timeoutMs }, () => ask(session, HEAD, { timeoutMs })),
  ]);
  // An etcd that has exceeded its quota still answers reads.
  const { stallCause } = backend.session;
  if (stallCause?.code === "ERR_STORAGE_FULL") throw stallCause;
  return findings;
}

/** Makes a call. If that waits behind others which complete, the app is only busy, and the check ends early. */
async function checkExecutor(served: Served, timeoutMs: number): Promise<Findings> {
  const [before, over] = [served.tally().served, new AbortController()];
  const call = callBuiltin(served, "position", SINGLETON, { timeoutMs, signal: over.signal }).then(
    (): Findings => ({}),
  );
  const isBusy = () => served.tally().served > before;
  try {
    for (;;) {
      const findings = await withTimeout(call, BUSY_MS);
      if (findings !== undefined) return findings;
      if (isBusy()) return BUSY;
    }
  } catch (error) {
    if ((error as RaftError).code === "ERR_TIMEOUT" && isBusy()) return BUSY;
    throw error;
  } finally {
    over.abort();
  }
}

function failureOf({ code, message }: RaftError): HealthProblem {
  const status = "failing";
  return code === "ERR_STOPPED"
    ? { code: "stopped", status, message: "The app has stopped", advice: `Start it again. The cause: ${message}` }
    : {
        code: "calls-fail",
        status,
        message: "The app cannot serve calls",
        advice: `Look at the other problems, and at the log. The cause: ${message}`,
      };
}

async function checkCluster({ backend }: Served, { overdueMs, timeoutMs }: Limits): Promise<Findings> {
  const cluster = await backend.condition?.(timeoutMs);
  if (cluster === undefined) return {};
  const { unseen, archive } = cluster;
  return {
    problems: [...clusterProblems(cluster, overdueMs)],
    unseen,
    ...(archive && { archiveLagMs: Math.round(archive.lagMs) }),
  };
}

async function checkWork(served: Served, { overdueMs, timeoutMs }: Limits): Promise<Findings> {
  const { session, backend, activity } = served;
  const [backlog, outages] = await Promise.all([
    fetchBacklog(session, { timeoutMs, consistency: "linearizable" }),
    readOutages(served, timeoutMs),
  ]);
  return {
    problems: [...workProblems(backlog, outages, backend.clock.wall(), overdueMs)],
    unseen:
      activity === undefined
        ? ["The recent calls, and the attempts of tasks and timers, are not checked, since `activity` is off."]
        : [],
  };
}

async function readOutages(served: Served, timeoutMs: number): Promise<Map<string, ExplainedOutage>> {
  const now = served.backend.clock.wall();
  // The clocks of other processes may be a little ahead.
  const read = async (resolution: Resolution) =>
    (await served.activity?.read(
      { resolution, from: stepAt(now - SERIES_MS, resolution), to: now + MINUTE_MS },
      { timeoutMs },
    )) ?? [];
  const hasFaults = (await read(HOUR_MS)).some(([, , figures]) => figures.some(([, , , , faults]) => faults > 0));
  const steps = hasFaults ? await read(MINUTE_MS) : [];
  const outages = new Map<string, ExplainedOutage>(findOutages(steps, !served.descriptions.has(SINGLETON), now));
  const explain = async ([source, outage]: [string, Outage]) =>
    outages.set(source, { ...outage, error: await frequentError(served, source, outage, { timeoutMs }) });
  await Promise.all([...outages].slice(0, MAX_EXPLAINED).map(explain));
  return outages;
}

async function checkMigrations(served: Served, { timeoutMs }: Limits): Promise<Findings> {
  const names = [...served.descriptions.keys()].filter((name) => name !== SINGLETON);
  const isPending = await Promise.all(names.map((name) => new Migration(served, name).isPending({ timeoutMs })));
  const problemOf = (name: string) => {
    const advice = `Queries may miss them until you call app.${name}.migrateAll().`;
    return {
      ...warning("class-unmigrated", `Objects of the class ${name} may not be migrated yet`, advice),
      class: name,
    };
  };
  return { problems: names.filter((_, at) => isPending[at]).map(problemOf) };
}
