import { expect, test } from "vitest";
import { PATIENT, startCluster } from "../fixtures/cluster.ts";
import { newDirectory, share } from "./shared.ts";

const SIZE = { op: "size" };

/** The options of a query that waits at a peer until the signal is aborted. */
const waiting = ({ signal }: AbortController) => ({ ...PATIENT, consistency: "local", minIndex: 1e9, signal }) as const;

test("orderly stops of the owner count neither against a query nor as elections", async () => {
  const directory = await newDirectory();
  const clusters = [await share(directory, { peers: 1 }), await share(directory, { peers: 1 })];
  const abort = new AbortController();
  const outcomes = clusters.map((cluster) => cluster.query(SIZE, waiting(abort)).catch(({ code }) => code));
  for (let stops = 0; stops < 6; stops++) {
    for (const cluster of clusters) await cluster.query(SIZE, PATIENT);
    await clusters.find(({ supervisor }) => supervisor)?.supervisor?.stop();
  }
  for (const cluster of clusters) {
    await cluster.query(SIZE, PATIENT);
    expect((await cluster.health(PATIENT)).problems.map(({ code }) => code)).not.toContain("elections");
  }
  abort.abort();
  expect(await Promise.all(outcomes)).toEqual(["ERR_ABORTED", "ERR_ABORTED"]);
});

test.each([
  ["stop", "ERR_ABORTED"],
  ["crash", "ERR_PEER_DOWN"],
] as const)("a query that waits through three calls of a peer's %s() ends with %s", async (end, expected) => {
  const supervisor = await startCluster({ peers: 1, restart: false });
  const abort = new AbortController();
  const outcome = supervisor.query(SIZE, waiting(abort)).catch(({ code }) => code);
  for (let ends = 0; ends < 3; ends++) {
    await supervisor.query(SIZE, PATIENT);
    await supervisor.peer("p1")[end]();
    await supervisor.peer("p1").start();
  }
  abort.abort();
  expect(await outcome).toBe(expected);
});

test("the owner's metrics include its peers, and its counters continue across a takeover", async () => {
  const directory = await newDirectory();
  const [owner, next] = [await share(directory, { peers: 1 }), await share(directory, { peers: 1 })];
  const namesOf = (metrics: readonly { name: string }[] = []) => metrics.map(({ name }) => name);
  await next.query(SIZE, PATIENT);
  expect(namesOf(await next.metrics())).not.toContain("flotilla_peer_state");
  await owner.stop();
  await next.query(SIZE, PATIENT);
  const metrics = await next.metrics();
  expect(namesOf(metrics)).toEqual(namesOf(await next.supervisor?.metrics()));
  expect(metrics.find(({ name }) => name === "flotilla_elections_total")?.values).toMatchObject([{ value: 2 }]);
  expect(namesOf(await owner.metrics())).toContain("flotilla_elections_total");
});
