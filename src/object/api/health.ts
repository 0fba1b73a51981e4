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
import { type Health, type HealthOptions, type HealthProblem, warning } from "../health/report.ts";
import { workProblems } from "../health/work-problems.ts";
import type { HandleTarget } from "../serving/forwarder.ts";
import type { Served } from "../serving/serve.ts";
import { HEAD } from "../store/protocol.ts";
import { Migration } from "./migration.ts";

const HEALTH = strictOptions<HealthOptions>("health: ", { overdueMs: true, timeoutMs: true });
const OVERDUE_MS = 600_000;
/** A request that times out names its cause. This is how long its rejection may take. */
const GRACE_MS = 250;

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
  await Promise.all([
    callBuiltin(served, "position", SINGLETON, { timeoutMs }),
    gated(session, { timeoutMs }, () => ask(session, HEAD, { timeoutMs })),
  ]);
  // An etcd that has exceeded its quota still answers reads.
  const { stallCause } = backend.session;
  if (stallCause?.code === "ERR_STORAGE_FULL") throw stallCause;
  return {};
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

async function checkWork({ session, backend }: Served, { overdueMs, timeoutMs }: Limits): Promise<Findings> {
  return {
    problems: [
      ...workProblems(
        await fetchBacklog(session, { timeoutMs, consistency: "linearizable" }),
        backend.clock.wall(),
        overdueMs,
      ),
    ],
  };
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
