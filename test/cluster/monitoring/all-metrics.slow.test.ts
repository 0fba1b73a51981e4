import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { Metric } from "../../../src/cluster/monitoring/metrics.ts";
import { open } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { openPage } from "../../../src/tools/page/index.ts";
import { Sampler } from "../../../src/tools/page/sampler.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";
import { Counter } from "./counter.ts";

const logger = { debug() {}, info() {}, warn() {}, error() {} };
const CLASSES = new URL("./counter.ts", import.meta.url);
const OF_ALL = ["flotilla_object_calls_total", "flotilla_timer_lateness_seconds", "flotilla_proposals_total"];
const OF_OWNER = ["flotilla_peer_state", "flotilla_archive_lag_seconds"];
const HOUR_MS = 3_600_000;

interface App {
  allMetrics(): Promise<readonly Metric[]>;
  readonly Counter: { get(id: string): { add(): Promise<unknown> } };
}

function total(metrics: readonly Metric[], name: string): number {
  const values = metrics.find((metric) => metric.name === name)?.values ?? [];
  return values.reduce((sum, one) => sum + ("value" in one ? one.value : one.count), 0);
}

/** Checks that the metrics have these names, have no name twice, and count the app's commits. */
async function expectComplete(app: App, expected: readonly string[]): Promise<void> {
  const before = await app.allMetrics();
  for (let n = 0; n < 10; n++) await app.Counter.get("a").add();
  const after = await app.allMetrics();
  const names = after.map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
  expect(names).toEqual(expect.arrayContaining([...expected]));
  for (const name of ["flotilla_proposals_total", "flotilla_propose_duration_seconds"])
    expect(total(after, name) - total(before, name), name).toBeGreaterThanOrEqual(10);
}

function places() {
  const folder = temporaryFolder();
  return { directory: join(folder, "data"), archive: join(folder, "archive"), peers: 1, logger };
}

test("allMetrics() in a directory follows a hot reload, and the overview shows overdue work", async () => {
  const options = places();
  const first = await open({ Counter }, options);
  await expectComplete(first, [...OF_ALL, ...OF_OWNER]);
  const apart = [...(await first.metrics()), ...(await first.supervisor.metrics())];
  expect(apart.map(({ name }) => name)).toEqual((await first.allMetrics()).map(({ name }) => name));
  await first.Counter.get("a").failIn(0);
  await expect.poll(async () => (await first.Counter.timers("a").next()).value?.failures).toBe(1);
  await first.enqueue("mail", 0, { group: "g", in: HOUR_MS });
  const key = await first.enqueue("mail", 1, { group: "g" });

  await using second = await open({ Counter }, options);
  await expectComplete(first, [...OF_ALL, ...OF_OWNER]);
  for (const name of ["flotilla_timer_lateness_seconds", "flotilla_task_age_seconds"])
    expect(total(await second.allMetrics(), name), name).toBeGreaterThan(0);

  const overview = async (...flags: string[]) =>
    (await promisify(execFile)(process.execPath, [command(), "objects", options.directory, ...flags])).stdout;
  expect(JSON.parse(await overview("--json")).overdue).toMatchObject([
    { class: "Counter", id: "a", key: "k", count: 1, error: expect.stringContaining("not today") },
    { queue: "mail", key, count: 1, overdueSeconds: expect.any(Number) },
  ]);
  expect(await overview()).toMatch(
    /overdue:\n {2}Counter: 1 timer, overdue by up to \d+ s\n.*"k" of "a".*\n.*not today\n {2}queue mail: 1 task, /,
  );
  await second.stop();
  await expect(first.allMetrics()).rejects.toMatchObject({ code: "ERR_STOPPED" });
});

test("with attach, allMetrics() and the page count the calls of the owner, also after a takeover", async () => {
  const options = { ...places(), attach: true } as const;
  await using owner = await open<{ Counter: typeof Counter }>(CLASSES, options);
  await using attached = await open<{ Counter: typeof Counter }>(CLASSES, options);
  await expectComplete(owner, [...OF_ALL, ...OF_OWNER]);
  await expectComplete(attached, OF_ALL);
  using sampler = new Sampler(owner.cluster.supervisor as Supervisor);
  await owner.Counter.get("a").add();
  expect((await sampler.sample({ moments: [], flights: [], repairing: [] })).latency).toBeDefined();
  await expect(openPage(attached.cluster.supervisor as Supervisor)).rejects.toThrow(
    "app.cluster.supervisor in the owner",
  );

  const before = total(await attached.allMetrics(), "flotilla_proposals_total");
  await owner.stop();
  await expect.poll(async () => total(await attached.allMetrics(), "flotilla_peer_state")).toBe(1);
  expect(total(await attached.allMetrics(), "flotilla_proposals_total")).toBeGreaterThanOrEqual(before);
  await expectComplete(attached, [...OF_ALL, ...OF_OWNER]);
});

test("allMetrics() on etcd counts the host's calls, and a running task is as old as its first due time", async () => {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  await using app = await open({ Counter }, { etcd: { hosts: etcd.hosts, prefix: "test/" }, logger });
  await expectComplete(app, OF_ALL);
  let age = 0;
  await app.enqueue("mail", 1);
  await app.work("mail", async () => {
    await expect
      .poll(async () => (age = total(await app.allMetrics(), "flotilla_task_age_seconds")))
      .toBeGreaterThan(0);
  });
  await expect.poll(async () => total(await app.allMetrics(), "flotilla_tasks_pending")).toBe(0);
  expect(age).toBeGreaterThan(0);
});
