import type { RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { MILLISECONDS } from "../../base/options/option-types.ts";
import type { Clock } from "../../base/time/clock.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import type { ClusterCondition } from "../monitoring/cluster-condition.ts";
import { clusterProblems } from "../monitoring/cluster-problems.ts";
import type { Health, HealthOptions, HealthProblem } from "../monitoring/health-report.ts";
import { DEFAULT_OPTIONS } from "./call.ts";
import { late } from "./call-errors.ts";
import type { StallCause } from "./stall-cause.ts";

const HEALTH = strictOptions<HealthOptions>("health: ", { overdueMs: MILLISECONDS, timeoutMs: MILLISECONDS });
const OVERDUE_MS = 600_000;
/** A request that times out names its cause. This is how long its rejection may take. */
const GRACE_MS = 250;

/** The options of `health`, with their defaults. */
export type HealthLimits = Readonly<Record<keyof HealthOptions, number>>;

/** What one check has found. */
export type Findings = Partial<Omit<Health, "status">>;

/** One part of a health check. It is abandoned shortly after `timeoutMs`. */
export type Check<Result = Findings> = (limits: HealthLimits) => Promise<Result>;

/** The checks of a cluster, or of an app on top of one. None of them writes. */
export interface HealthChecks {
  readonly subject: "cluster" | "app";
  /** Rejects if calls fail. */
  readonly calls: Check;
  /** Resolves with undefined if there is no cluster, as for objects in memory. */
  readonly condition: Check<ClusterCondition | undefined>;
  /** Further checks, by the name that `unseen` gives their part if they fail. */
  readonly parts?: Readonly<Record<string, Check>>;
  readonly stallCause: () => StallCause;
  /** Times the checks out. Default: real time. */
  readonly clock?: Clock | undefined;
}

/**
 * Implements `health`. The checks run concurrently, and one that fails or hangs does not hide the others.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export async function runHealthChecks(checks: HealthChecks, options: HealthOptions): Promise<Health> {
  const limits = parseLimits(options);
  const run = async (check: Check) => {
    const findings = await withTimeout(check(limits), limits.timeoutMs + GRACE_MS, checks.clock);
    if (findings === undefined) throw late("ERR_TIMEOUT", "no answer", limits.timeoutMs, checks.stallCause());
    return findings;
  };
  const runPart = (part: string, check: Check) =>
    run(check).catch((): Findings => ({ unseen: [`${part} could not be checked.`] }));
  const all = await Promise.all([
    run(checks.calls).catch((error): Findings => ({ problems: [failureOf(checks.subject, error)] })),
    runPart("The peers, their disks and the archive", () => checkCluster(checks, limits)),
    ...Object.entries(checks.parts ?? {}).map(([part, check]) => runPart(part, check)),
  ]);
  const problems = all.flatMap((findings) => findings.problems ?? []);
  const unseen = all.flatMap((findings) => findings.unseen ?? []);
  const [, { archiveLagMs }] = all;
  return { status: problems[0]?.status ?? "ok", problems, unseen, ...(archiveLagMs !== undefined && { archiveLagMs }) };
}

function parseLimits(options: HealthOptions): HealthLimits {
  HEALTH.check(options);
  const { overdueMs = OVERDUE_MS, timeoutMs = DEFAULT_OPTIONS.timeoutMs } = options;
  return { overdueMs, timeoutMs };
}

function failureOf(subject: string, error: RaftError): HealthProblem {
  const status = "failing";
  const cause = `The cause: ${error.message}`;
  if (error.code === "ERR_STOPPED")
    return { code: "stopped", status, message: `The ${subject} has stopped`, advice: `Start it again. ${cause}` };
  const advice = `Look at the other problems, and at the log. ${cause}`;
  return { code: "calls-fail", status, message: `The ${subject} cannot serve calls`, advice };
}

async function checkCluster({ condition }: HealthChecks, limits: HealthLimits): Promise<Findings> {
  const cluster = await condition(limits);
  if (cluster === undefined) return {};
  const { unseen, archive } = cluster;
  return {
    problems: [...clusterProblems(cluster, limits.overdueMs)],
    unseen,
    ...(archive && { archiveLagMs: Math.round(archive.lagMs) }),
  };
}
