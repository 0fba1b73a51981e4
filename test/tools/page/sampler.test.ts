import { expect, test } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { CallMeter } from "../../../src/cluster/monitoring/meter.ts";
import type { Frame } from "../../../src/tools/page/frame.ts";
import { Sampler } from "../../../src/tools/page/sampler.ts";

/** A sampler of counters that the test sets, on a clock that advances by a frame at a time. */
function sampled() {
  const counters = { commitIndex: 7, sent: 100, lost: 3 };
  const calls = new CallMeter();
  const supervisor = {
    peers: [{ status: async () => ({ id: "p1", commitIndex: counters.commitIndex }) }],
    links: () => [
      { from: "p1", to: "p2", fault: "none", lost: counters.lost, byType: { AppendEntries: counters.sent } },
    ],
    metrics: async () => [],
    metricSources: () => ({ calls }),
    debugStates: new Map(),
  };
  let now = 0;
  const sampler = new Sampler(supervisor as unknown as Supervisor, () => now);
  const frames = async (count: number) => {
    const all: Frame[] = [];
    for (; all.length < count; now += 203) all.push(await sampler.sample({ moments: [], flights: [], repairing: [] }));
    return all;
  };
  return { counters, calls, sampler, frames };
}

test("a single command is one commit and one message a second, for one second", async () => {
  const { counters, frames } = sampled();
  expect((await frames(6)).map(({ commits }) => commits)).toEqual([...Array(5).fill(undefined), 0]);
  Object.assign(counters, { commitIndex: 8, sent: 101, lost: 4 });
  const later = await frames(6);
  expect(later.map(({ commits }) => commits)).toEqual([1, 1, 1, 1, 1, 0]);
  expect(later.flatMap(({ links }) => links)).toMatchObject(Array(5).fill({ perSecond: 1, lostPerSecond: 1 }));
});

test("peers that learn their commit index again after a restart have committed nothing", async () => {
  const { counters, frames } = sampled();
  await frames(6);
  counters.commitIndex = 0;
  await frames(6);
  counters.commitIndex = 7;
  expect((await frames(1))[0]?.commits).toBe(0);
});

test.each([[[1_800]], [[25_000]], [[1_700, 1_800, 3_000]]])("the latencies of %j ms are not estimated", async (all) => {
  const { calls, sampler, frames } = sampled();
  await frames(1);
  const began = performance.now();
  for (const ms of all) calls.settled("propose", "ok", began - ms);
  const slackMs = performance.now() - began;
  const { p50 = 0, p99 = 0 } = (await frames(5)).at(-1)?.latency ?? {};
  for (const [shown, real = 0] of [
    [p50, all[all.length >> 1]],
    [p99, all.at(-1)],
  ] as const) {
    expect(shown).toBeGreaterThan(0.998 * real);
    expect(shown).toBeLessThan(1.002 * (real + slackMs));
  }
  sampler[Symbol.dispose]();
  calls.settled("propose", "ok", began);
  expect((await frames(5)).at(-1)?.latency).toBeUndefined();
});
