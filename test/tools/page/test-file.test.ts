import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import type { PeerState, PeerStatus } from "../../../src/actors/shared/status-table.ts";
import { durableKeyValueMap } from "../../../src/cluster/kv/map/durable-key-value.ts";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { literalOf } from "../../../src/tools/page/test-code/literal.ts";
import type { Action, Mark, Observation, Step } from "../../../src/tools/page/test-code/steps.ts";
import { testFileOf } from "../../../src/tools/page/test-code/test-file.ts";

function seen(leader = "p2", currentTerm = 1, states: Record<string, PeerState> = {}, learners: string[] = []) {
  const voters = ["p1", "p2", "p3"];
  const peers = [...voters, ...learners].map(
    (id) => ({ id, state: states[id] ?? "up", role: id === leader ? "leader" : "follower", currentTerm }) as PeerStatus,
  );
  return { peers, configuration: { voters, learners, removed: [] } };
}

function marksOf(action: Action, before: Observation, after = before, rest: Partial<Step> = {}): [Mark, Mark] {
  const step: Step = { action, outcome: "done", ...rest };
  return [
    { edge: "begin", step, seen: before },
    { edge: "end", step, seen: after },
  ];
}

/** The statements after the declarations of the peers, without comments. */
function stepsOf(marks: readonly Mark[], now = (marks.at(-1) as Mark).seen): string[] {
  const lines = testFileOf(marks, now, parseOptions(), false).split("\n\n")[2]?.split("\n").slice(0, -1) ?? [];
  return lines.map((line) => line.replace(/\/\/.*/, "").trim()).filter((line) => line !== "");
}

test("says the leader where the user clicked the leader, also after an election", () => {
  const marks = [
    ...marksOf({ kind: "crash", peer: "p2" }, seen(), seen("", 1, { p2: "down" })),
    ...marksOf({ kind: "pause", peer: "p3" }, seen("p3", 2), seen("p3", 2, { p3: "paused" })),
  ];
  expect(testFileOf(marks, seen(), parseOptions(), false)).toContain("const leader = await cluster.leader();");
  expect(stepsOf(marks)).toEqual([
    "await leader.crash();",
    "await leader.start();",
    "const leader2 = await cluster.transferLeadership(follower2);",
    "await leader2.pause();",
  ]);
});

test("the manual shows the test that its clicks give", async () => {
  const literal = literalOf({ op: "put", key: "k", value: 1 });
  const paused = seen("p3", 2, { p3: "paused" });
  const marks = [
    ...marksOf({ kind: "crash", peer: "p1" }, seen("p1")),
    ...marksOf({ kind: "command", literal }, seen("p3", 2)),
    ...marksOf({ kind: "pause", peer: "p3" }, seen("p3", 2), paused),
  ];
  const guide = await readFile(new URL("../../../docs/runtime/page.md", import.meta.url), "utf8");
  expect(guide).toContain(testFileOf(marks, paused, parseOptions(), false, false));
});

test("starts a killed peer before a pause that has waited for its restart, and not if it stays down", () => {
  const down = seen("p2", 1, { p1: "down" });
  const kill = marksOf({ kind: "crash", peer: "p1" }, seen(), down);
  const pause = (outcome: Step["outcome"], after: Observation) =>
    stepsOf([...kill, ...marksOf({ kind: "pause", peer: "p1" }, down, after, { outcome })]);
  expect(pause("done", seen("p2", 1, { p1: "paused" }))).toEqual([
    "await follower1.crash();",
    "await follower1.start();",
    "await follower1.pause();",
  ]);
  expect(pause("failed", down)).toEqual(["await follower1.crash();"]);
});

test("starts a killed peer before a change that has counted on its restart, but not one that the user starts", () => {
  const down = seen("p2", 1, { p1: "down" });
  const marks = [
    ...marksOf({ kind: "crash", peer: "p1" }, seen(), down),
    ...marksOf({ kind: "transfer", peer: "p2" }, down),
  ];
  const [crash, start, transfer] = ["follower1.crash()", "follower1.start()", "cluster.transferLeadership(leader)"].map(
    (call) => `await ${call};`,
  );
  expect(stepsOf(marks, seen())).toEqual([crash, start, transfer]);
  expect(stepsOf([...marks, ...marksOf({ kind: "start", peer: "p1" }, down, seen())])).toEqual([
    crash,
    transfer,
    start,
  ]);
});

test("does not restart a peer whose stop is in progress", () => {
  const [begin, end] = marksOf({ kind: "stop", peer: "p1" }, seen(), seen("p2", 1, { p1: "down" }));
  expect(stepsOf([begin, ...marksOf({ kind: "heal" }, seen()), end])).toEqual([
    "await follower1.stop();",
    "await cluster.faults.heal();",
  ]);
});

test("goes on while a change waits, and leaves out a step with a peer that is still joining", () => {
  const joining = seen("p2", 1, {}, ["p4"]);
  const [begin, end] = marksOf({ kind: "add", learner: true }, seen(), joining, { added: "p4" });
  const resume = () => marksOf({ kind: "resume", peer: "p4" }, joining);
  expect(stepsOf([begin, ...resume(), end, ...resume()])).toEqual([
    "const pending1 = cluster.addPeer({ learner: true }).catch(() => undefined);",
    "const added1 = (await pending1) ?? (await cluster.addPeer({ learner: true }));",
    "await added1.resume();",
  ]);
});

test("demands that a command succeeds only if it has on the page, and chance does not decide that", () => {
  const send = (outcome: Step["outcome"]) => marksOf({ kind: "command", literal: "1" }, seen(), seen(), { outcome });
  const lossy = marksOf({ kind: "all", rule: { drop: 0.9 } }, seen());
  expect(stepsOf([...send("done"), ...send("failed"), ...lossy, ...send("done")])).toEqual([
    "const session = cluster.session();",
    "await session.propose(1, { timeoutMs: 60000 });",
    "await cluster.propose(1, { timeoutMs: 1000 }).catch(() => {});",
    "await cluster.faults.all({ drop: 0.9 });",
    "await session.propose(1, { timeoutMs: 10000 }).catch(() => {});",
  ]);
});

test("starts a cluster like the page's, but not in slow motion", () => {
  const marks = marksOf({ kind: "heal" }, seen("p2", 1, {}, ["p7"]));
  const options = parseOptions({ machine: durableKeyValueMap, electionMs: [5_000, 10_000], snapshotEvery: 5 });
  const file = testFileOf(marks, marks[1].seen, options, true);
  expect(file).toContain('import { durableKeyValueMap } from "flotilla";');
  expect(file).toContain("spawnCluster({ peers: 3, machine: durableKeyValueMap, snapshotEvery: 5 })");
  expect(file).toContain("const added1 = await cluster.addPeer({ learner: true });");
  expect(testFileOf(marks, seen(), options, false)).toContain("electionMs: [5000, 10000]");
});

test.each([
  ["src/a machine#1.ts", 'new URL("./src/a%20machine%231.ts", import.meta.url)'],
  ["../machine.ts", 'new URL("../machine.ts", import.meta.url)'],
  ["data:text/javascript,a/b", '"data:text/javascript,a/b"'],
])("names the machine %s in a way that works in any checkout", (machine, code) => {
  const file = testFileOf(marksOf({ kind: "heal" }, seen()), seen(), parseOptions({ machine }), false);
  expect(file).toContain(`machine: ${code} }`);
});

test("writes values as expressions that give equal ones", () => {
  const value = {
    "a key": ['"\n`', undefined, null, Number.NaN, -0, -(2n ** 70n), true, {}],
    objects: [new Date(5), /a\/b/g, new Map([[1, new Set([2])]]), new Uint8Array([1]), new BigInt64Array([1n])],
    buffer: new Uint8Array([2]).buffer,
  };
  expect(new Function(`return ${literalOf(value)}`)()).toEqual(value);
  const circular: unknown[] = [new SharedArrayBuffer(1)];
  circular.push(circular);
  expect(literalOf(circular)).toBe(
    "[undefined /* an instance of SharedArrayBuffer */, undefined /* a circular reference */]",
  );
});
