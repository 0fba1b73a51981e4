import { expect, test } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { ClusterEvent } from "../../../src/cluster/monitoring/cluster-event.ts";
import type { TraceStep } from "../../../src/cluster/monitoring/trace.ts";
import { until } from "../../soak/load.ts";
import { allUp, PATIENT, Recorder, startCluster } from "../fixtures/cluster.ts";

type TraceEvent = Extract<ClusterEvent, { type: "trace" }>;

/** The status of a peer as computed from the trace of its last life. */
function replay(steps: readonly TraceStep[]) {
  const state = { role: "follower", currentTerm: 0, commitIndex: 0, lastIndex: 0, lastApplied: 0 };
  let votedFor: string | undefined;
  for (const step of steps) {
    switch (step.kind) {
      case "start":
        Object.assign(state, { currentTerm: step.currentTerm, lastIndex: step.lastIndex });
        state.lastApplied = step.snapshotIndex;
        state.commitIndex = step.snapshotIndex;
        votedFor = step.votedFor;
        break;
      case "role":
        if (step.currentTerm !== state.currentTerm) votedFor = undefined;
        Object.assign(state, { role: step.role, currentTerm: step.currentTerm });
        break;
      case "vote":
        votedFor = step.votedFor;
        break;
      case "commit":
        state.commitIndex = step.commitIndex;
        break;
      case "truncate":
        state.lastIndex = step.from - 1;
        break;
      case "append":
        expect(step.firstIndex).toBe(state.lastIndex + 1);
        state.lastIndex = step.lastIndex;
        break;
      case "apply":
        expect(step.firstIndex).toBe(state.lastApplied + 1);
        state.lastApplied = step.lastIndex;
        break;
    }
  }
  return { ...state, votedFor };
}

function lifeOf(events: readonly TraceEvent[], peer: string, incarnation: number): TraceStep[] {
  return events.flatMap((event) => (event.peer === peer && event.incarnation === incarnation ? event.steps : []));
}

async function agrees(supervisor: Supervisor, events: readonly TraceEvent[]): Promise<boolean> {
  for (const peer of supervisor.peers) {
    const { role, currentTerm, votedFor, commitIndex, lastIndex, lastApplied, incarnation } = await peer.status();
    const told = replay(lifeOf(events, peer.id, incarnation));
    const shown = { role, currentTerm, votedFor, commitIndex, lastIndex, lastApplied };
    if (JSON.stringify(Object.entries(told).sort()) !== JSON.stringify(Object.entries(shown).sort())) return false;
  }
  return true;
}

test("the status of a peer can be computed from its trace", async () => {
  const supervisor = await startCluster({ trace: true });
  await allUp(supervisor);
  const recorder = new Recorder(supervisor);
  // Earlier steps are lost. Lives that begin now are traced completely.
  for (const peer of supervisor.peers) {
    const { incarnation } = await peer.status();
    await peer.crash();
    await recorder.wait("up", (event) => event.peer === peer.id && event.incarnation > incarnation);
    await supervisor.propose({ op: "put", key: peer.id, value: 1 }, PATIENT);
  }
  await supervisor.propose({ op: "put", key: "k", value: 2 }, PATIENT);
  await until("trace and status agree", () => agrees(supervisor, recorder.all("trace")));

  for (const peer of supervisor.peers) {
    const { incarnation } = await peer.status();
    const steps = lifeOf(recorder.all("trace"), peer.id, incarnation);
    expect(steps.filter(({ kind }) => kind === "start")).toEqual([steps[0]]);
    expect(steps.map(({ at }) => at)).toEqual(steps.map(({ at }) => at).toSorted((a, b) => a - b));
  }
});

test("a message was sent before it was received, by the clock that all peers share", async () => {
  const supervisor = await startCluster({ trace: true });
  await allUp(supervisor);
  const recorder = new Recorder(supervisor);
  // The trace may lack the sending of the first messages, which was before it began.
  const { index: first } = await supervisor.propose({ op: "put", key: "k", value: 0 }, PATIENT);
  for (let turn = 1; turn < 5; turn++) await supervisor.propose({ op: "put", key: "k", value: turn }, PATIENT);
  const batches = (kind: "send" | "receive") =>
    recorder.all("trace").flatMap(({ peer, steps }) =>
      steps.flatMap((step) => {
        if (step.kind !== kind || step.message.type !== "AppendEntries") return [];
        const { message, at } = step;
        if (message.lastIndex === message.prevLogIndex || message.prevLogIndex < first) return [];
        const to = step.kind === "send" ? step.to : peer;
        return [{ at, entries: `${to}: ${message.prevLogIndex + 1}..${message.lastIndex} of ${message.term}` }];
      }),
    );
  await until("a follower has told of what it received", async () => batches("receive").length > 0);
  for (const { at, entries } of batches("receive")) {
    const sent = () => batches("send").filter((other) => other.entries === entries);
    await until(`${entries} was sent`, async () => sent().length > 0);
    expect(Math.min(...sent().map((other) => other.at))).toBeLessThanOrEqual(at);
  }
});

test.each([["applied" as const], [false as const]])("there are no steps with trace: %j", async (trace) => {
  const supervisor = await startCluster({ trace });
  const recorder = new Recorder(supervisor);
  await supervisor.propose({ op: "put", key: "k", value: 1 }, PATIENT);
  if (trace === "applied") await recorder.wait("applied");
  await supervisor.stop();
  await recorder.ended;
  expect(recorder.all("trace")).toEqual([]);
  expect(recorder.all("applied").length > 0).toBe(trace === "applied");
});

test("a reader that asks for steps gets them from peers that report them to nobody else", async () => {
  const supervisor = await startCluster({ trace: false });
  const others = new Recorder(supervisor);
  const ended = new AbortController();
  const events = supervisor.events({ trace: true, signal: ended.signal });
  const leader = await supervisor.leader();
  await leader.crash();
  await supervisor.propose({ op: "put", key: "k", value: 1 }, PATIENT);
  // The events of one turn come one after the other, so the applied command comes before the commit.
  const missing = new Set<string>(["role", "vote", "send", "receive", "append", "commit", "command"]);
  for await (const event of events) {
    if (event.type === "trace") for (const { kind } of event.steps) missing.delete(kind);
    if (event.type === "applied") for (const { kind } of event.entries) missing.delete(kind);
    if (missing.size === 0) break;
  }

  // The loop was left, and so the peers fall silent.
  const after = supervisor.events({ signal: ended.signal });
  await supervisor.propose({ op: "put", key: "k", value: 2 }, PATIENT);
  await supervisor.stop();
  await others.ended;
  for await (const event of after) expect(["trace", "applied"]).not.toContain(event.type);
  expect([...others.all("trace"), ...others.all("applied")]).toEqual([]);
  expect(() => supervisor.events({ trace: "all" as never })).toThrow("trace: expected true or false, got 'all'");
});
