import { expect, test } from "vitest";
import { spawnCluster } from "../../../src/tools/testing/cluster.ts";
import { simulateCluster } from "../../../src/tools/testing/simulate-cluster.ts";
import { timeline } from "../../../src/tools/testing/timeline.ts";

test("A timeline has a column for each peer, with the peer's events", async () => {
  const lines: string[] = [];
  const cluster = await spawnCluster({ snapshotEvery: 0, trace: true });
  const written = timeline(cluster, (line) => lines.push(line));
  const leader = await cluster.checkOneLeader();
  const follower = cluster.peers.find(({ id }) => id !== leader.id);
  if (follower === undefined) throw new Error("a cluster of one");
  await cluster.one({ op: "put", key: "x", value: 1 }, 3, { retry: true });
  await follower.snapshot();
  await cluster.crash(follower.id);
  await cluster.restart(follower.id);
  await cluster.connect(follower.id);
  const last = await cluster.one({ op: "put", key: "x", value: 2 }, 3, { retry: true });
  await cluster.stop();
  await written;

  const [heading = "", ...rest] = lines;
  expect(heading.trim().split(/ +/)).toEqual(["seconds", "p1", "p2", "p3"]);
  const column = (id: string) => {
    const at = heading.indexOf(id);
    return rest
      .filter((line) => /^[\d.]+ +$/.test(line.slice(0, at)) && line[at] !== " ")
      .map((line) => line.slice(at));
  };
  expect(cluster.peers.flatMap(({ id }) => column(id)).length).toBe(rest.length);
  expect(column(leader.id)).toEqual(
    expect.arrayContaining([expect.stringMatching(/^commits to /), expect.stringMatching(/^appends /), "** down"]),
  );
  const happened = column(follower.id);
  expect(happened.filter((text) => /^(\*\* (crash|up)|-- )/.test(text))).toEqual([
    ...happened.filter((text) => text === "** up, incarnation 1"),
    "-- cut off",
    "** crash",
    "** up, incarnation 2",
    "-- reaches all",
  ]);
  expect(happened.filter((text) => /^snapshot \d+, \d+ B$/.test(text)).length).toBe(1);
  expect(happened.some((text) => text.startsWith("applies") && text.endsWith(String(last)))).toBe(true);
});

test("Every line of a simulated cluster has virtual time, also after time was skipped", async () => {
  const lines: string[] = [];
  const cluster = await simulateCluster({ trace: true });
  await cluster.clock.advance(60_000);
  const begin = cluster.clock.now();
  const written = timeline({ peers: cluster.peers, events: cluster.events.bind(cluster) }, (line) => lines.push(line));
  const spans = [[0, 0]];
  const seconds = () => (cluster.clock.now() - begin) / 1_000;
  for (const ms of [5_000, 30 * 86_400_000]) {
    await cluster.clock.advance(ms);
    const from = seconds();
    const leader = await cluster.checkOneLeader();
    await leader.crash();
    await leader.start();
    await cluster.one({ op: "put", key: "x", value: 1 }, 3, { retry: true });
    spans.push([from, seconds()]);
  }
  await cluster.stop();
  await written;

  const times = lines.slice(1).map((line) => Number(line.split(" ")[0]));
  expect(times).toEqual(times.toSorted((one, other) => one - other));
  // The cluster's clock has whole milliseconds.
  const spanOf = (time: number) => spans.findIndex(([from = 0, to = 0]) => from - 0.002 <= time && time <= to + 0.002);
  const spansWith = (text: string) => [...new Set(times.filter((_, at) => lines[at + 1]?.includes(text)).map(spanOf))];
  expect(spansWith("")).toEqual([0, 1, 2]);
  for (const text of ["** crash", "** up", "starts with", "LEADER", "applies"]) expect(spansWith(text)).toEqual([1, 2]);
});
