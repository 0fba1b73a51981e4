import { expect, test } from "vitest";
import type { ClusterCondition } from "../../../src/cluster/monitoring/cluster-condition.ts";
import type { ClusterEvent } from "../../../src/cluster/monitoring/cluster-event.ts";
import { clusterProblems } from "../../../src/cluster/monitoring/cluster-problems.ts";
import { IncidentTracker, RECENT_MS } from "../../../src/cluster/monitoring/incidents.ts";

const GIB = 2 ** 30;
const error = new Error("no room");

const removal = (voters: string[]) => ({
  type: "membership",
  change: "removed",
  configuration: { voters, learners: [] },
});

function tracked() {
  const clock = { now: 0 };
  const tracker = new IncidentTracker(() => clock.now);
  const problems = (parts: Partial<ClusterCondition>) => [
    ...clusterProblems({ ...tracker.current(), unseen: [], ...parts }, 600_000),
  ];
  const messages = (parts: Partial<ClusterCondition> = {}) => problems(parts).map(({ message }) => message);
  const after = (...events: object[]) => {
    for (const event of events) tracker.take({ peer: "p1", ...event } as ClusterEvent);
    return messages();
  };
  return { clock, problems, messages, after };
}

test.each([
  [{ type: "disk-full", error }, { type: "up" }, "The peer p1 is down"],
  [{ type: "given-up", error }, removal(["p2", "p3"]), "The peer p1 is down"],
  [
    { type: "scrub", check: "state", error },
    { ...removal(["p1"]), peer: "p2" },
    "The data of the peer p1 has failed a check",
  ],
  [
    { type: "repair", stage: "failed", error },
    { type: "repair", stage: "done" },
    "The repair of the peer p1 has failed",
  ],
  [
    { type: "scrub", check: "state", error },
    { type: "scrub", check: "state" },
    "The data of the peer p1 has failed a check",
  ],
  [{ type: "snapshot-failed", error }, { type: "snapshot" }, "The latest snapshot of the peer p1 has failed"],
  [
    { type: "results-differ", other: "p2", error },
    { ...removal(["p1", "p3"]), peer: "p2" },
    "The peers p1 and p2 have got different results for the same commands",
  ],
])("a problem lasts from %o until %o", (begin, end, message) => {
  const { after } = tracked();
  expect(after(begin, { type: "scrub", check: "store" }, { type: "repair", stage: "started" })).toEqual([message]);
  expect(after(end)).toEqual([]);
});

test("a snapshot that is only loaded does not end the failure of a host's own", () => {
  const { after, messages } = tracked();
  after({ type: "snapshot-failed", error }, { type: "up" }, { type: "snapshot", installed: true });
  expect(messages({ isHost: true })).toEqual(["The latest snapshot of the host p1 has failed"]);
});

test("recent elections count, and transfers do not", () => {
  const { clock, after } = tracked();
  const leaders = Array(6).fill({ type: "leader" });
  expect(after(...leaders, ...Array(6).fill({ type: "transfer" }))).toEqual([]);
  expect(after(...leaders)).toEqual(["The peers have elected a leader 6 times in 10 minutes"]);
  clock.now = RECENT_MS + 1;
  expect(after()).toEqual([]);
});

test("a learner that is starting is no problem", () => {
  expect(tracked().messages({ peers: [{ id: "p4", state: "down", isLearner: true }] })).toEqual([]);
});

test("space is low below 1 GiB, or twice the stores on that disk", () => {
  const disk = (device: number, free: number, store: number) => ({
    device,
    directory: `/${device}`,
    freeBytes: free * GIB,
    storeBytes: store * GIB,
  });
  const disks = [disk(1, 0.5, 0), disk(2, 1, 0), disk(3, 3.5, 1), disk(3, 3.5, 1), disk(4, 2, 1)];
  expect(tracked().messages({ disks })).toEqual([
    "The disk of /1 has only 512 MiB of free space",
    "The disk of /3 has only 3.5 GiB of free space",
  ]);
});

test("an archive may lag by its interval and a minute", () => {
  const at = (lagMs: number) => tracked().messages({ archive: { lagMs, everyMs: 300_000, failure: undefined } });
  expect([at(360_000), at(360_001)]).toEqual([[], ["The archive is 6 minutes behind"]]);
});

const votersIn = (homes: readonly string[]) => homes.map((directory, at) => ({ id: `p${at}`, directory }));

test.each([
  [false, /p3 is up.*archive.*replacePeer\("p0", /],
  [true, /removePeer\("p0"\).*resize\(4\)/],
])("an unfinished replacement precedes the placement that it causes (ambiguous: %s)", (isAmbiguous, advice) => {
  const unfinished = [{ peer: "p0", successor: "p3", isAmbiguous }];
  expect(tracked().problems({ unfinished, voters: votersIn([..."abca"]) })).toMatchObject([
    { code: "replacement-unfinished", status: "warning", advice: expect.stringMatching(advice) },
    { code: "placement", advice: expect.stringContaining("replacement first") },
  ]);
});

test("two directories have no better placement", () => {
  expect(tracked().problems({ directories: [..."ab"], voters: votersIn([..."aab"]) })).toEqual([]);
});

test.each(["abc", "abcd"])("exactly the fragile placements in %s are reported, and the advice ends each", (names) => {
  const directories = [...names];
  const placements = (voters: number): string[][] =>
    voters === 0 ? [[]] : placements(voters - 1).flatMap((homes) => directories.map((home) => [...homes, home]));
  for (const homes of [1, 2, 3, 4, 5].flatMap(placements)) {
    for (let steps = 0; ; steps++) {
      const [problem] = tracked().problems({ directories, voters: votersIn(homes) });
      const survives = directories.every((lost) => homes.filter((home) => home !== lost).length > homes.length / 2);
      expect(problem?.code).toBe(survives ? undefined : "placement");
      if (problem === undefined) break;
      expect(steps).toBeLessThan(3);
      const [, moved = homes.length, target = ""] = problem.advice.match(/\((?:"p(\d)", )?\{ directory: "(.)"/) ?? [];
      homes[Number(moved)] = target;
    }
  }
});

test("the advice for a host's replica speaks of no peers", () => {
  const condition = { ...new IncidentTracker(() => 0).current(), failures: new Map([["one", "it threw"]]), unseen: [] };
  const problems = [...clusterProblems({ ...condition, isHost: true }, 600_000)];
  expect(problems).toMatchObject([{ code: "peer-down", message: "The replica of the host one is down" }]);
  expect(problems[0]?.advice).toMatch(/in etcd\. The cause: it threw$/);
});
